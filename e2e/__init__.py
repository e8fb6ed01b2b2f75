"""The end-to-end scenarios, which test Sluice on a complete Kubernetes cluster."""
