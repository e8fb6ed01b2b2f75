"""Sluice's own client for the part of Kafka's protocol that reads and writes records."""
