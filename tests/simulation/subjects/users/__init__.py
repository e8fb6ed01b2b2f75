"""Users, their clients, and others who write Secrets or create principals."""

from tests.simulation.subjects.users.acts import Users

__all__ = ["Users"]
