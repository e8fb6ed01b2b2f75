"""The steps of rolling restarts and upgrades, and the measurements by which upgraded nodes are judged."""
