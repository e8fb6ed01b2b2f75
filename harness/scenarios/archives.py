"""Archives in a scenario or the demo."""

import time
from datetime import UTC, datetime
from typing import Final

from harness.scenarios.environment import Environment
from harness.scenarios.kubectl import Kubectl

KIND: Final = "archives.sluice.dev"
_RESTORE_POINT: Final = "sluice_archive_restore_point_timestamp_seconds"


def wait_for_restore_point(environment: Environment, space: Kubectl, name: str) -> datetime:
    """Wait for a restore point that is taken after this call, and return its time. The status tells it much later."""
    now, labels = time.time(), {"namespace": space.namespace, "name": name}
    return datetime.fromtimestamp(environment.wait_for_metric(_RESTORE_POINT, labels, lambda at: at > now), UTC)
