"""Certificates and certificate authorities for tests that use TLS."""
