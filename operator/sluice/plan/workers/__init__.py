"""Decisions about workers' pods and logins, which are the same for every kind of object that has workers."""
