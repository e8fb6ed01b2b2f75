"""Controls how fast a worker sends records: rate limits, the original timing, and pauses."""
