"""The reconciler of ConsumerGroups, which handles their lag, start positions, snapshots and backpressure."""
