"""Placement of replicas and leaders, and moves that get them there without filling a disk."""
