"""Kafka Connect, which copies a changing table with Debezium."""
