"""Decisions about the nodes' Kafka settings and log levels, and the replication of internal topics."""
