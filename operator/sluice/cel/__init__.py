"""The Common Expression Language (CEL), in which users select and convert records."""
