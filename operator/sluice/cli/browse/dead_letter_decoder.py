"""Decodes the records that ``topic tail`` and ``topic get`` print."""

import re
from contextlib import suppress
from typing import Final

from sluice.browse.schemas import find_topic_schemas
from sluice.browse.session import BrowseError
from sluice.cli.browse.connect import Connected
from sluice.plan.browse.decoding import DecodedRecord, RecordDecoder, RecordSchemas
from sluice.plan.browse.raw_record import RawRecord

_TOPIC_NAME: Final = re.compile(r"[\w-][\w.-]{0,248}", re.ASCII)
_MOST_ORIGINS: Final = 20


class DeadLetterDecoder:
    """Decodes records by their topic's schema. Without one, dead letters get that of their origin, if it fits."""

    def __init__(self, to: Connected, schemas: RecordSchemas) -> None:
        self._to = to
        self._own = RecordDecoder(schemas)
        self._has_schema = schemas.value is not None
        self._origins: dict[str, RecordDecoder] = {}

    async def decode(self, record: RawRecord) -> DecodedRecord:
        """Decode a record. In a topic without a schema, a dead letter gets the schema of the topic that it came from.

        Each such topic is looked up only once, and only up to `_MOST_ORIGINS` of them.
        """
        decoded = self._own.decode(record)
        kube = self._to.kube
        place = self._to.place
        origin = decoded.failure.topic if decoded.failure else None
        if self._has_schema or origin is None or kube is None or place is None:
            return decoded
        if origin not in self._origins and len(self._origins) < _MOST_ORIGINS and _TOPIC_NAME.fullmatch(origin):
            from sluice.browse.user_secret_access import locate_topic

            self._origins[origin] = self._own
            with suppress(BrowseError):  # the record is still shown, as it is
                cluster = f"{place.cluster.namespace}/{place.cluster.name}"
                found = await locate_topic(kube, self._to.namespace, origin, cluster, is_kafka_name=True)
                self._origins[origin] = RecordDecoder(await find_topic_schemas(kube, found))
        return self._origins.get(origin, self._own).decode(record)
