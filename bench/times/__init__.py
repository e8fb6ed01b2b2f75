"""The benchmark of the time limits that Sluice guarantees, which the tests don't assert."""
