"""The benchmark that tries to delete records from topics that a RetentionHold protects."""
