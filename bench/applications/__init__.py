"""Real applications in switchovers, failovers and restores."""
