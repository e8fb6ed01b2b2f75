"""Decisions on the certificates and CAs of a cluster with ``spec.keys``."""
