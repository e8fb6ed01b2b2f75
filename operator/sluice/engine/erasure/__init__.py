"""Erasures: the reconciler, and what it does in Kafka and Kubernetes."""
