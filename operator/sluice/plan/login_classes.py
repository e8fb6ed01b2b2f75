"""Whether a cluster that Sluice runs gets keys. All do, except those whose image can't start with the login classes."""

from sluice.api.objects import Cluster


def check_image(cluster: Cluster) -> bool | None:
    """Whether the cluster's image has the login classes; None until a broker with ``spec.image`` has been asked."""
    if cluster.spec.image is None or cluster.status.logins:
        return True
    checked = cluster.status.checked_image
    return checked.has_login_classes if checked and checked.name == cluster.spec.image else None


def wants_keys(cluster: Cluster) -> bool:
    """Whether nodes are to have keys. An unchecked image gets them only if the spec relies on them."""
    if (has_classes := check_image(cluster)) is not None:
        return has_classes
    spec = cluster.spec
    return spec.keys is not None or any(
        listener.certificate or listener.is_open or listener.authentication.by_token for listener in spec.listeners
    )


def explain_missing_keys(cluster: Cluster) -> str:
    """The reason that a cluster can't rotate or revoke credentials at present, with the remedy."""
    if check_image(cluster) is False:
        return (
            f"MessagingCluster {cluster.name} runs without key rotation and can't revoke credentials, because "
            f"the image {cluster.spec.image} doesn't contain Sluice's Java classes for logins. Set spec.image to an "
            "image that is based on Sluice's broker image, or remove the field"
        )
    return (
        f"not all nodes of MessagingCluster {cluster.name} have been restarted yet to enable key rotation. If no "
        f"restart is under way, run kubectl sluice upgrade roll {cluster.name} -n {cluster.namespace}"
    )
