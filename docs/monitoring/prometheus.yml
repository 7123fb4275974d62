# One organisation's Prometheus, which scrapes its own replica. The rules and the dashboard need the job's name.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - rules.yml

scrape_configs:
  - job_name: loyalkv
    static_configs:
      - targets: ["a.example:7600"]
    # On the replica's own machine, at 127.0.0.1, these three are not needed.
    scheme: https
    tls_config: {ca_file: loyalkv-ca.pem}
    authorization: {credentials_file: loyalkv.token}
    # A replica may lie: it must not speak under another's labels or times, nor fill this server.
    honor_labels: false
    honor_timestamps: false
    body_size_limit: 1MB
    sample_limit: 5000
    label_value_length_limit: 200
    metric_relabel_configs:
      - {source_labels: [__name__], regex: "loyal_.*", action: keep}
