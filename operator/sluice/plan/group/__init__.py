"""Decisions about ConsumerGroups: start positions, lag, snapshots, dead letters and deletion."""
