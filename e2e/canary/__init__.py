"""Bad and harmless changes under real clients, for the canary benchmark and its scenarios."""
