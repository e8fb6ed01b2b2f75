"""Users, their clients, and others who write Secrets or create principals."""

from harness.simulation.subjects.users.acts import Users
from harness.simulation.subjects.users.own_passwords import OwnPasswords

__all__ = ["OwnPasswords", "Users"]
