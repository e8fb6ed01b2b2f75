"""The steps that issue and rotate a cluster's certificates and CAs with ``spec.keys``.

The entry point is `node_certificate_modes`.
"""
