"""Decisions about Users: their ACLs, quotas and credentials, and the rotation of their logins."""
