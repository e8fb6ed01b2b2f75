"""The reconciler of RetentionHolds, which keeps the records of held topics from being deleted."""
