"""The speed of a replay, compared with a raw producer and with other tools that copy a topic."""
