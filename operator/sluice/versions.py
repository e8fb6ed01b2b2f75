"""The one place where the versions of Kafka that Sluice runs are named.

``broker_image/`` builds an image for each; the CRD's rule for ``spec.version`` is generated from here. The version of
Kubernetes of the embedded test cluster is named in ``harness/local_kubernetes/embedded/kubernetes/go.mod``.
"""

from collections.abc import Mapping
from typing import Final

METADATA_LEVELS: Final[Mapping[str, int]] = {"4.3.1": 30, "4.3.2": 30, "4.4.0": 33}
"""The supported Kafka versions, oldest first, each with the highest ``metadata.version`` level that it reads."""
KAFKA_VERSIONS: Final[tuple[str, ...]] = tuple(METADATA_LEVELS)
DEFAULT_KAFKA_VERSION: Final = KAFKA_VERSIONS[-1]
