"""Times that Sluice promises, and that no test asserts."""
