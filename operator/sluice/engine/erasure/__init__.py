"""The reconciler of Erasures, which removes all records of one key from a topic and its archives."""
