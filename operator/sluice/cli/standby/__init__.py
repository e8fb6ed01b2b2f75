"""The commands ``kubectl sluice standby …``. They use only Kubernetes objects, and neither Kafka nor the bucket."""
