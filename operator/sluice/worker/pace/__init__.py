"""Pacing of the records that a worker sends."""
