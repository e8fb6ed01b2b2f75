"""Sluice's decisions, written as pure functions of the observed state that use neither clients nor the clock."""
