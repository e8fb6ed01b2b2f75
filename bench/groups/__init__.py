"""The benchmark of one operator that measures thousands of consumer groups."""
