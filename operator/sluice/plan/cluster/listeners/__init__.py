"""Decisions about a cluster's listeners: their addresses, their security, and the routes that lead to them."""
