"""Asks a running broker whether ``spec.image`` has Sluice's login classes, so that no node has to fail to show it."""

import logging
from typing import Final

from sluice.api.cluster_status import CheckedImage
from sluice.api.containers import OWN_CONTAINER
from sluice.engine.cluster.objects import ClusterObjects
from sluice.engine.cluster.step_values import NodesView
from sluice.engine.runtime.errors import ClusterNotReadyError
from sluice.engine.runtime.reconciler import Context
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaError
from sluice.manifests.pods import container_of
from sluice.plan.cluster.config.broker_config import LOGIN_CLASSES
from sluice.plan.login_classes import check_image

_LOG = logging.getLogger(__name__)

_KEY: Final = "listener.name.sluice-check.principal.builder.class"
"""A broker loads the class when it validates this setting, although it has no such listener."""
_KAFKAS_CLASS: Final = "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder"
_SLUICES_CLASS: Final = LOGIN_CLASSES["principal.builder.class"]


async def ask_for_login_classes(context: Context, objects: ClusterObjects, view: NodesView) -> CheckedImage | None:
    """The value of ``status.checkedImage``. Each image is checked once, while all nodes run it and are ready."""
    cluster = objects.cluster
    images = {container_of(body, OWN_CONTAINER).get("image") for body in objects.all("StatefulSet")}
    image, known = cluster.spec.image, cluster.status.checked_image
    if image is None or check_image(cluster) is not None or images != {image} or not (view.at_rest and view.ready):
        return known if image else None
    broker = min(node.id for node in view.nodes if node.broker)
    try:
        admin = await context.clusters.admin_of(cluster.key)
        return CheckedImage(name=image, has_login_classes=await has_login_classes(admin, broker))
    except (KafkaError, ClusterNotReadyError) as error:
        _LOG.info("%s: can't check the classes of image %s now: %s", cluster.key, image, error.message)
        return known


async def has_login_classes(admin: KafkaAdmin, broker: int) -> bool:
    """Whether a broker can load the classes. Nothing is changed. Raises a `KafkaError` if the broker can't tell."""
    # Kafka's own class comes first, because a broker may reject every change for another reason.
    await admin.alter_broker_configs({_KEY: _KAFKAS_CLASS}, broker=broker, validate_only=True)
    try:
        await admin.alter_broker_configs({_KEY: _SLUICES_CLASS}, broker=broker, validate_only=True)
    except KafkaError as error:
        if error.code != "INVALID_REQUEST":
            raise
        return False
    return True
