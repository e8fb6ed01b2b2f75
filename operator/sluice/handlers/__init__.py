"""The kopf handlers. ``kopf run -m sluice.handlers`` runs the operator in development."""

from sluice.handlers import approvals, holds, kinds, owned_objects, startup, topic_requester_recording, users

__all__ = ["approvals", "holds", "kinds", "owned_objects", "startup", "topic_requester_recording", "users"]
