"""Reads, checks and rewrites Kafka's record batches in memory."""
