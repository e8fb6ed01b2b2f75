"""The benchmark of one operator that manages thousands of objects, with a real API server and real Kafka brokers."""
