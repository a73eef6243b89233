"""Where the events and metrics of a node go: its log, MQTT and Prometheus."""
