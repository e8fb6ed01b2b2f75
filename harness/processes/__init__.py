"""Starts and stops the processes of tests, finds free ports, and reads the status of processes."""
