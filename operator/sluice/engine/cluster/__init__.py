"""The reconciler of MessagingClusters, which runs the Kafka nodes, or checks an external cluster."""
