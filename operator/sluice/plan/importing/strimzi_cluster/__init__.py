"""The conversion of a Strimzi cluster, with its node pools, topics and users."""
