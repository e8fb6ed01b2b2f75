"""Decisions about deletion windows and floors."""
