"""The jars, from the release and from a git URL, in new Maven and Gradle projects.

Each project depends on the starter, and takes a lock from the server of the test kit. It has an
empty local repository, so it cannot find jars of an earlier build. The git URL has the last commit.
"""

import zipfile
from functools import partial

import pytest
from rig import ROOT, TENURE_BIN

from .prepare import ADDRESS, VERSION, install_from_conda
from .project import Project
from .support import CACHE

pytestmark = [
    pytest.mark.packaging,
    pytest.mark.namespaces(network=False),
    pytest.mark.prepare(call=partial(install_from_conda, CACHE / "gradle", "gradle=9.3 --no-deps")),
]

STARTER = "tenure-spring-boot-starter"
REPOSITORY = f"tenure-maven-{VERSION}"
LOCAL = "-Dmaven.repo.local=$PWD/local"
MAVEN = f"mvn --batch-mode --quiet {LOCAL}"
MAIN = """
public class Main {
  public static void main(String[] arguments) throws Exception {
    try (var server = tenure.testing.TestServer.start(); var lease = server.client().lock("a")) {
      System.out.println("token " + lease.token());
    }
  }
}
"""
POM = """
<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>example</groupId><artifactId>job</artifactId><version>1</version>
  <properties>
    <maven.compiler.release>25</maven.compiler.release>
  </properties>
  <repositories>{repository}</repositories>
  <dependencies>
    <dependency>
      <groupId>{group}</groupId><artifactId>{artifact}</artifactId><version>{version}</version>
    </dependency>
  </dependencies>
</project>
"""
GRADLE = """
plugins {{ id "application" }}
repositories {{ {repository}; mavenCentral() }}
dependencies {{ implementation "{group}:{artifact}:{version}" }}
application {{ mainClass = "Main" }}
"""


class Java(Project):
    def check(self, group: str, maven_repository: str, gradle_repository: str) -> None:
        names = {"group": group, "artifact": STARTER, "version": VERSION}
        self.do("mkdir -p src/main/java; touch settings.gradle")
        for file, text in {
            "src/main/java/Main.java": MAIN,
            "pom.xml": POM.format(repository=maven_repository, **names),
            "build.gradle": GRADLE.format(repository=gradle_repository, **names),
        }.items():
            (self.folder / file).write_text(text)
        gradle = f"gradle --no-daemon --quiet --gradle-user-home gradle-home {LOCAL}"
        self.assert_takes_a_lease(f"PATH=$PWD/bin:$PATH {gradle} run")
        self.do(f"{MAVEN} compile dependency:copy-dependencies")
        self.assert_takes_a_lease(
            "PATH=$PWD/bin:$PATH java -cp 'target/classes:target/dependency/*' Main"
        )

    def test_release_with_a_publishers_group(self) -> None:
        options = f"OUT=. MAVEN_GROUP=org.example PROJECT_ADDRESS={ADDRESS}"
        self.do(f"{options} '{ROOT}/deploy/clients/java' '{TENURE_BIN}'")
        self.do(f"tar -xf {REPOSITORY}.tar.gz")
        for artifact, name in [("tenure-client", "Tenure"), (STARTER, "spring/TenureJob")]:
            folder = self.folder / REPOSITORY / "org/example" / artifact / VERSION
            for kind, entry in [
                ("", "META-INF/LICENSE"),
                ("-sources", f"tenure/{name}.java"),
                ("-javadoc", f"tenure/{name}.html"),
            ]:
                with zipfile.ZipFile(folder / f"{artifact}-{VERSION}{kind}.jar") as jar:
                    self.assertIn(entry, jar.namelist())
        url = f"file://${{project.basedir}}/{REPOSITORY}"
        self.check(
            "org.example",
            f"<repository><id>tenure</id><url>{url}</url></repository>",
            f'maven {{ url = uri("{REPOSITORY}") }}',
        )

    def test_git(self) -> None:
        self.do(f"git clone {ROOT.as_uri()} tenure")
        self.do(f"{MAVEN} --file tenure/clients/java -Dmaven.test.skip install; rm -rf tenure")
        self.check("tenure", "", "mavenLocal()")
