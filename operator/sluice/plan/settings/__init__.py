"""Combines a topic's own settings with the temporary overrides of holds, deletion windows and Erasures."""
