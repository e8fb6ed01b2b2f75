"""Decides which features work with a Kafka cluster that Sluice doesn't run, and what Sluice's own topics need."""
