# Scrapes one Tenure cluster. See docs/guide/production.md. Paths are relative to this file.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml
  - job-ages.yml

scrape_configs:
  # The alerts and the Grafana dashboard expect one job for each cluster, with a name that starts
  # with "tenure".
  - job_name: tenure
    # For members without TLS and authentication, remove scheme, tls_config and authorization.
    scheme: https
    tls_config:
      ca_file: tenure-ca.crt
    authorization:
      credentials_file: prometheus.token
    static_configs:
      # List every member, not a load balancer.
      - targets: ["a.example:7400", "b.example:7400", "c.example:7400"]
