"""The kopf handlers, which receive watch events and admission requests, and start the operator.

In development, ``kopf run -m sluice.handlers`` runs the operator.
"""

from sluice.handlers import approvals, holds, kinds, owned_objects, startup, topic_requester_recording, users

__all__ = ["approvals", "holds", "kinds", "owned_objects", "startup", "topic_requester_recording", "users"]
