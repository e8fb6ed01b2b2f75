"""Scripts for developers: setting up tools, building images and the manual, running test suites, and releasing."""
