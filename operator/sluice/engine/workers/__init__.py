"""Runs the workers of an object of any kind, with their Job, pods and credentials. Nothing here writes a status."""
