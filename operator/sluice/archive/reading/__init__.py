"""Reads the records of an open archive for replays, restores and standbys, and follows its new commits."""
