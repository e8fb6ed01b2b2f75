"""Replays with the product's workers: copies, Redrives and Rewinds, and what the manual promises of each."""
