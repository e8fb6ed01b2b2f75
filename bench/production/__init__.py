"""The benchmark of a cluster at production scale: many brokers, three zones, and a long-running operator."""
