"""The benchmark of the whole operator's simulation, and of replays at scale."""
