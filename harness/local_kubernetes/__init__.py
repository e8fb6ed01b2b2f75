"""The providers of a Kubernetes cluster for tests: kind, an embedded cluster without Docker, or the kubeconfig's."""
