# Prometheus configuration for one organization that scrapes its own replica (see docs/operate/monitoring.md).
# Keep the job name: the alert rules and the dashboard depend on it.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - rules.yml

scrape_configs:
  - job_name: loyalkv
    static_configs:
      - targets: ["a.example:7600"]
    # Remove the next three settings if Prometheus runs on the replica's machine and scrapes 127.0.0.1.
    scheme: https
    tls_config: {ca_file: loyalkv-ca.pem}
    authorization: {credentials_file: loyalkv.token}
    # These settings keep a Byzantine replica from forging target labels or timestamps, and from flooding Prometheus.
    honor_labels: false
    honor_timestamps: false
    body_size_limit: 1MB
    sample_limit: 5000
    label_value_length_limit: 200
    metric_relabel_configs:
      - {source_labels: [__name__], regex: "loyal_.*", action: keep}

  # If you schedule backups, also scrape the node exporter of the machine that takes them (docs/operate/backup.md).
  # If you run gateways, scrape them in the job loyalkv-gateway.
  # - job_name: node
  #   static_configs:
  #     - targets: ["127.0.0.1:9100"]
  # - job_name: loyalkv-gateway
  #   static_configs:
  #     - targets: ["127.0.0.1:2379"]
