"""The reconciler of Topics, which creates, changes, checks and deletes topics in Kafka."""
