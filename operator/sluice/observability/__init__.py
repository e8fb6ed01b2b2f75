"""Sluice's logs, Events, metrics, traces and Grafana dashboards, and the clients that read other programs' metrics."""
