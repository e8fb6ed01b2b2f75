"""Runs the operator and its workers against a real API server and real Kafka processes, without pods."""
