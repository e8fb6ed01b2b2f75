"""Positions of a replay, and the holds that delay it."""
