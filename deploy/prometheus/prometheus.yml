# Scrapes a cluster with TLS. Put ca.crt and a token that allows "metrics" beside this file.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [rules.yml]

scrape_configs:
  - job_name: quorate # one job for each cluster; the rules expect its name to begin with "quorate"
    scheme: https
    tls_config: {ca_file: ca.crt}
    authorization: {credentials_file: token}
    static_configs:
      - targets: ["10.0.0.1:7400", "10.0.0.2:7400", "10.0.0.3:7400"]
