"""Decisions of backpressure: the limits that groups ask for, and the quotas that Users get."""
