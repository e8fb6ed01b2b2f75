"""Decisions about approvals: who has to approve a plan, what they are shown, and what a topic's policy requires."""
