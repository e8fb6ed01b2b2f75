"""The end-to-end scenarios, which test Sluice on a complete Kubernetes cluster, and the code that they need."""
