"""Builds this project's Go programs, such as the brokers' supervisor."""
