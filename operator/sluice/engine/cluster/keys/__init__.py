"""Certificates and CAs of a cluster with ``spec.keys``. The entry point is `node_certificate_modes`."""
