"""Sluice's own records in Kafka: ledger, audit log and positions."""
