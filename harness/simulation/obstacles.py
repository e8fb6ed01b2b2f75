"""Simulates causes that keep a pod from starting, with the Events and pod statuses that Kubernetes reports."""

from datetime import UTC, datetime

QUOTA = "failed quota: compute: must specify limits.cpu for: worker"
NO_IMAGE = 'Back-off pulling image "registry.example/sluice"'
NO_MACHINE = "0/3 nodes are available: 3 Insufficient memory"
OBSTACLES = {"quota": QUOTA, "image": NO_IMAGE, "machine": NO_MACHINE}
"""Kubernetes' words. The quota refuses a pod; with the others it stays pending."""


def tell_creation(server, owner, now, refusal=None):
    """Write the Event of a Job's or StatefulSet's controller that has created a pod, or has met a ``refusal``."""
    meta, reason = owner["metadata"], "FailedCreate" if refusal else "SuccessfulCreate"
    event = {
        "kind": "Event",
        "metadata": {"namespace": meta["namespace"], "name": f"{meta['uid']}.{reason.lower()}"},
        "regarding": {"kind": owner["kind"], **{part: meta[part] for part in ("namespace", "name", "uid")}},
        "type": "Warning" if refusal else "Normal",
        "reason": reason,
        "note": f"Error creating: pods is forbidden: {refusal}" if refusal else "Created pod",
        "deprecatedLastTimestamp": datetime.fromtimestamp(now, UTC).strftime("%Y-%m-%dT%H:%M:%SZ"),
    }
    server.put(event)


def build_pending_status(obstacle, container):
    """The status of a pod that has no machine, or whose ``container`` has no image."""
    if obstacle == NO_MACHINE:
        unscheduled = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": obstacle}
        return {"phase": "Pending", "conditions": [unscheduled]}
    state = {"waiting": {"reason": "ImagePullBackOff", "message": obstacle}}
    return {"phase": "Pending", "containerStatuses": [{"name": container, "ready": False, "state": state}]}
