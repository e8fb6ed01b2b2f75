"""An archive's encryption: its root key, the keyrings with its encryption keys, and the sealing of objects."""
