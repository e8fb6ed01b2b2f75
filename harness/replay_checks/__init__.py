"""Independent checks of what a replay has copied, and dead letters as each framework writes them."""
