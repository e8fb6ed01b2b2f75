"""The steps that handle dead brokers, sick leaders, lost Kubernetes nodes and partitions without a leader."""
