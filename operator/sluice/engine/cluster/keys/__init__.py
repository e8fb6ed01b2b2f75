"""Certificates and CAs of a cluster with ``spec.keys``. `node_keys` is where a look at a cluster begins."""
