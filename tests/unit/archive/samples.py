"""The topic id and the root key of the sample archive in ``format_1``."""

ORDERS, ROOT_KEY = "T3JkZXJzT3JkZXJzT3JkZQ", bytes([1]) * 32
