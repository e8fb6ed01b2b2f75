"""Failover for brokers, machines and volumes that are gone."""
