"""The clients for Kafka and for the services around it, such as schema registries and token endpoints."""
