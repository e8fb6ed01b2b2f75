"""The benchmark of how long the test suites take."""
