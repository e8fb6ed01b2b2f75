"""A cluster in production: many brokers, three zones, and an operator that runs for months."""
