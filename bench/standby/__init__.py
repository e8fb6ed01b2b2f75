"""The benchmark of standbys."""
