"""The decisions and values behind `sluice.browse`: what a search, timeline or listing contains, and its notation."""
