"""A real Kubernetes cluster on one Linux computer without Docker, with etcd, control plane, containerd and kubelet."""
