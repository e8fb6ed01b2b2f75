"""The simulation of the whole operator, and replays at scale."""
