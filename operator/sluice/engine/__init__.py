"""The reconcilers, which observe the current state, get a decision from ``plan``, and carry that decision out."""
