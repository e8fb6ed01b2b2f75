"""The code that the tests, the scenarios, the benchmarks, the developers' scripts and the demo share."""
