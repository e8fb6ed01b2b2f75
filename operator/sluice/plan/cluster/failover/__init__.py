"""Decisions about dead brokers, sick leaders, lost Kubernetes nodes and volumes, and unclean elections."""
