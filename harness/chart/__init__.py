"""Renders the Helm chart, and reads the queries of its Grafana dashboards."""
