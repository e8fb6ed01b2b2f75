"""A cluster's Kafka nodes: which of them should exist, with which ids, zones and version, and their observed state."""
