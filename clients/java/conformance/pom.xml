<?xml version="1.0" encoding="UTF-8"?>
<!-- Only for the lints. tests/support/rig/builds.py builds the driver, without Maven. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>tenure</groupId>
    <artifactId>tenure-parent</artifactId>
    <version>0.1.5</version>
  </parent>
  <artifactId>tenure-conformance-driver</artifactId>

  <dependencies>
    <dependency>
      <groupId>tenure</groupId>
      <artifactId>tenure-client</artifactId>
      <version>${project.version}</version>
    </dependency>
  </dependencies>
</project>
