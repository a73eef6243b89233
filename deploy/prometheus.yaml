# Prometheus beside the cluster of `shoal up`. deploy/grafana/shoal.json shows what it collects.
#
#   ln -s "${SHOAL_HOME:-$HOME/.local/state/shoal}/default/metrics-password" deploy/
#   prometheus --config.file deploy/prometheus.yaml
#
# Prometheus reads the password at each scrape, so the link also fits the next cluster.
# With `shoal up --insecure`, any password will do: in place of the link, `echo none > deploy/metrics-password`.
# For another name or number of nodes, `shoal metrics --prometheus` prints the configuration.
global:
  scrape_interval: 5s

scrape_configs:
  - job_name: shoal
    basic_auth:
      username: shoal
      password_file: metrics-password # beside this file
    static_configs:
      - targets:
          - 127.0.0.2:9323
          - 127.0.0.3:9323
          - 127.0.0.4:9323
