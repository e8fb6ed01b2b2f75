"""Decisions about a standby: a restore that keeps following its archive until it is promoted."""
