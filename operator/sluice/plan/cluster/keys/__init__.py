"""Decisions about a cluster's certificates and CAs: which it needs, whether they are valid, and their rotation."""
