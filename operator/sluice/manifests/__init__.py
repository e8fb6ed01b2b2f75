"""Functions that build the Kubernetes objects that Sluice creates, with their names and labels."""
