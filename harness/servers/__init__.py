"""Servers that run on this computer: Kafka, object stores, Vault, Prometheus, a schema registry and relays."""
