"""Answers a command's request in a ConfigMap. The command sends the request as an annotation of a MessagingCluster."""

import logging
from collections.abc import Callable, Mapping
from typing import Any

from sluice.api.objects import Cluster, Key
from sluice.engine.runtime.reconciler import Context

_LOG = logging.getLogger(__name__)


class ConfigMapAnswers:
    """The ConfigMaps for one annotation. Each repeats the annotation's value, and is deleted with the annotation."""

    def __init__(self, context: Context, annotation: str, name_config_map: Callable[[str], str]) -> None:
        self._kube = context.kube
        self._annotation = annotation
        self._name_config_map = name_config_map
        self._answered: dict[Key, str | None] = context.index.make_cluster_cache()
        """The annotation value that each cluster's ConfigMap was last written for."""

    def is_in_use(self, cluster: Cluster) -> bool:
        """Whether the cluster has the annotation, or is known to have an answer that has to be deleted."""
        return bool(cluster.annotations.get(self._annotation) or self._answered.get(cluster.key))

    async def find_question(self, cluster: Cluster) -> str | None:
        """Return the value of the cluster's annotation if it still needs an answer, and None otherwise.

        If the annotation is gone, the ConfigMap with the answer is deleted. A ConfigMap of that name without the
        annotation isn't Sluice's, and is left alone.
        """
        token = cluster.annotations.get(self._annotation) or None
        name = self._name_config_map(cluster.name)
        if cluster.key in self._answered and self._answered[cluster.key] == token:
            return None
        present = await self._kube.get("v1", "ConfigMap", cluster.namespace, name)
        if present is not None and self._annotation not in (present["metadata"].get("annotations") or {}):
            if token is not None:
                _LOG.warning(
                    "%s: can't respond to the annotation %s, because ConfigMap %s doesn't belong to Sluice",
                    cluster.key,
                    self._annotation,
                    name,
                )
        elif token is not None:
            return token
        elif present is not None:
            await self._kube.delete("v1", "ConfigMap", cluster.namespace, name, uid=present["metadata"]["uid"])
        self._answered[cluster.key] = token
        return None

    async def write(self, cluster: Cluster, token: str, content: Mapping[str, Any], *, is_final: bool = True) -> None:
        """Write the answer to ``token``. ``content`` has the ConfigMap's ``data`` or ``binaryData``."""
        metadata = {
            "name": self._name_config_map(cluster.name),
            "namespace": cluster.namespace,
            "annotations": {self._annotation: token},
            "ownerReferences": [cluster.owner_reference()],
        }
        await self._kube.ensure({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, **content})
        if is_final:
            self._answered[cluster.key] = token
        else:
            self._answered.pop(cluster.key, None)
