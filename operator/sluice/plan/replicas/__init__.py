"""Decisions about where replicas and leaders belong, and the moves that get them there without filling a disk."""
