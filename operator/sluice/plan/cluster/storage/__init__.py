"""Decisions about the nodes' volumes: their creation, growth and encryption, and when a disk will be full."""
