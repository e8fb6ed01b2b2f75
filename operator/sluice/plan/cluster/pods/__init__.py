"""Decisions about the nodes' pods: whether a pod is ready, starting or stuck, and what has changed its template."""
