"""The code that reads from Kafka, archives and other objects what is needed to plan a replay."""
