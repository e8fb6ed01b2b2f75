"""The processes that copy records: the workers of replays, restores and standbys, and the archive writer.

Nothing here uses the Kubernetes API.
"""
