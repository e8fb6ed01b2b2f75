"""Decides which node a rolling restart may stop, and which pod Kubernetes may evict."""
