"""Decisions about backpressure: the limits that consumer groups request, and the quotas that Users get."""
