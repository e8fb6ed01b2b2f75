"""The steps that issue and rotate a cluster's certificates and CAs.

The entry point is `node_certificate_modes`.
"""
