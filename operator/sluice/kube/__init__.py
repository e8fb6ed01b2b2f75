"""The client for the Kubernetes API, leader election, and the code that creates and reads certificates."""
