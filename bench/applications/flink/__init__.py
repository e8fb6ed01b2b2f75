"""A Flink job with keyed state and an exactly-once sink."""
