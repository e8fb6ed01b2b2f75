"""Selects the records that a worker copies, and changes them on the way to the target."""
