"""Secrets that Strimzi makes for its KafkaUsers, under the keys that Sluice reads."""

from __future__ import annotations

import base64
import re
from collections.abc import Mapping
from typing import Final

_USERNAME: Final = re.compile(rb'\busername="([^"]+)"')


def with_strimzi_login(data: Mapping[str, str]) -> dict[str, str]:
    """The (encoded) data of a Secret, where a KafkaUser's login also has Sluice's keys. Keys that exist are kept.

    Strimzi has a certificate in ``user.crt`` and its key in ``user.key``. The name that belongs to a ``password`` is
    only in ``sasl.jaas.config``.
    """
    login_data = {
        ours: data[theirs] for ours, theirs in (("tls.crt", "user.crt"), ("tls.key", "user.key")) if theirs in data
    }
    if named := _USERNAME.search(base64.b64decode(data.get("sasl.jaas.config", ""))):
        login_data["username"] = base64.b64encode(named[1]).decode()
    return {**login_data, **data}
