"""Helpers for scenarios on a complete Kubernetes cluster: kubectl, Kafka clients, objects and earlier releases."""
