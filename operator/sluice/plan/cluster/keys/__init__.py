"""Decisions about the rotation of a cluster's certificates and CAs with ``spec.keys``."""
