"""Decisions about tenants: which names in Kafka the objects of a namespace may use."""
