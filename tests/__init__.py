"""The unit tests, and the integration tests that run against real servers."""
