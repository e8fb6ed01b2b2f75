"""Configuration of topics, brokers and groups."""

import hashlib
import io
from collections.abc import Mapping, Sequence
from itertools import batched
from typing import Any, Final

from kafka.protocol.admin import DescribeConfigsRequest, IncrementalAlterConfigsRequest
from kafka.protocol.metadata import MetadataResponse

from sluice.kafka.admin.requests import NAMES_PER_REQUEST, RequestChannel, batch_by_weight
from sluice.kafka.admin.topics import Results, describe_topics_request
from sluice.kafka.errors import ResultsByKey, check_error_code, code_name, error_from_code, error_of
from sluice.plan.kafka_types import ConfigValue

TOPIC: Final = 2
BROKER: Final = 4
GROUP: Final = 32
SET: Final = 0
DELETE: Final = 1
TOPIC_SOURCE: Final = 1
"""``ConfigSource`` of a value set on the topic."""
BROKER_SOURCE: Final = 2
BROKER_DEFAULT_SOURCE: Final = 3
BROKER_SOURCES: Final = frozenset({BROKER_SOURCE, BROKER_DEFAULT_SOURCE})
"""``ConfigSource`` of a value set dynamically on a broker, or as default of all."""
GROUP_SOURCE: Final = 8
ALL_BROKERS: Final = ""
"""Name of the resource that holds the cluster-wide default of dynamic broker configuration."""


class ConfigAdmin(RequestChannel):
    """Reads and changes configuration, only the keys that are named."""

    async def describe_topic_configs(
        self, keys: Mapping[str, Sequence[str] | None]
    ) -> dict[str, dict[str, ConfigValue]]:
        """Values of the named keys of each topic (all keys for None); topics that don't exist are left out.

        Asking only for keys that matter makes the answer for a thousand topics some 30 times smaller.
        """
        return (await self.each_topic_config(keys)).all()

    async def each_topic_config(
        self, keys: Mapping[str, Sequence[str] | None], *, node: int | None = None
    ) -> ResultsByKey[str, dict[str, ConfigValue]]:
        """The named settings of each topic, or the topic's own error. ``node`` is the broker to ask; None for any."""
        answers: ResultsByKey[str, dict[str, ConfigValue]] = ResultsByKey()
        for chunk in batched(list(keys.items()), NAMES_PER_REQUEST, strict=False):
            request = describe_configs_request([(TOPIC, name, wanted) for name, wanted in chunk])
            response = await self.read(request, "topic configurations", node=node)
            for result in response.results:
                name = result.resource_name
                if not result.error_code:
                    answers.found[name] = _values(result, {TOPIC_SOURCE})
                elif code_name(result.error_code) != "UNKNOWN_TOPIC_OR_PARTITION":
                    what = f"configuration of topic {name}"
                    answers.errors[name] = error_from_code(result.error_code, what, result.error_message)
        return answers

    async def topics_fingerprint(self, keys: Mapping[str, Sequence[str]]) -> bytes:
        """A hash of these topics' partition metadata and named settings, to detect changes cheaply."""
        digest = hashlib.sha256()
        for chunk in batched(list(keys.items()), NAMES_PER_REQUEST, strict=False):
            request = describe_topics_request([name for name, _ in chunk])
            digest.update(_topics_of(await self.read_raw(request, "topics"), request.API_VERSION))
            wanted = [(TOPIC, name, keys_of) for name, keys_of in chunk if keys_of]
            if wanted and await self.offers(DescribeConfigsRequest):
                digest.update(await self.read_raw(describe_configs_request(wanted), "topic configurations"))
        return digest.digest()

    async def alter_topic_configs(
        self, changes: Mapping[str, Mapping[str, str | None]], *, validate_only: bool = False
    ) -> Results:
        """Set keys of topics, or reset them to the cluster's default (None); other keys stay (KIP-339)."""
        return await self._alter(TOPIC, changes, "topic", node=None, validate_only=validate_only)

    async def describe_broker_configs(self, brokers: Sequence[int]) -> dict[int, dict[str, ConfigValue]]:
        """All values in effect on each broker; ``overridden`` are those set dynamically, on it or as default of all."""
        configs: dict[int, dict[str, ConfigValue]] = {}
        for broker in brokers:
            request = describe_configs_request([(BROKER, str(broker), None)])
            response = await self.read(request, f"configuration of broker {broker}", node=broker)
            for result in response.results:
                check_error_code(result.error_code, f"configuration of broker {broker}", result.error_message)
                configs[broker] = _values(result, BROKER_SOURCES)
        return configs

    async def describe_settings_in_effect(self, broker: int, keys: Sequence[str]) -> dict[str, ConfigValue]:
        """The values that a broker uses for these keys; ``overridden`` are those set for this broker alone."""
        what = f"configuration of broker {broker}"
        (result,) = (
            await self.read(describe_configs_request([(BROKER, str(broker), keys)]), what, node=broker)
        ).results
        check_error_code(result.error_code, what, result.error_message)
        return _values(result, {BROKER_SOURCE})

    async def describe_broker_value(self, key: str) -> str | None:
        """The value of one key on the first broker; None if the broker doesn't have the key."""
        broker, *_ = await self.broker_ids()
        what = f"configuration of broker {broker}"
        (result,) = (
            await self.read(describe_configs_request([(BROKER, str(broker), [key])]), what, node=broker)
        ).results
        check_error_code(result.error_code, what, result.error_message)
        return next((config.value for config in result.configs if config.name == key), None)

    async def each_group_config(self, keys: Mapping[str, Sequence[str]]) -> ResultsByKey[str, dict[str, ConfigValue]]:
        """Values of those named keys of each group that Kafka has, whether or not the group exists (Kafka 4.0)."""
        answers: ResultsByKey[str, dict[str, ConfigValue]] = ResultsByKey()
        for chunk in batched(list(keys.items()), NAMES_PER_REQUEST, strict=False):
            request = describe_configs_request([(GROUP, name, wanted) for name, wanted in chunk])
            for result in (await self.read(request, "group configurations")).results:
                name = result.resource_name
                if result.error_code:
                    what = f"configuration of group {name}"
                    answers.errors[name] = error_from_code(result.error_code, what, result.error_message)
                else:
                    answers.found[name] = _values(result, {GROUP_SOURCE})
        return answers

    async def alter_group_config(
        self, group: str, changes: Mapping[str, str | None], *, validate_only: bool = False
    ) -> None:
        """Set keys of a group, or reset them to the brokers' default (None).

        Raises:
            KafkaRefusedError: Kafka doesn't accept a value; no key was changed.
        """
        results = await self._alter(GROUP, {group: changes}, "group", node=None, validate_only=validate_only)
        if (error := results[group]) is not None:
            raise error

    async def describe_broker_defaults(self, *, node: int | None = None) -> dict[str, ConfigValue]:
        """Dynamic configuration that is set as default of all brokers, as broker ``node`` or any broker knows it."""
        request = describe_configs_request([(BROKER, ALL_BROKERS, None)])
        response = await self.read(request, "configuration of all brokers", node=node)
        values: dict[str, ConfigValue] = {}
        for result in response.results:
            check_error_code(result.error_code, "configuration of all brokers", result.error_message)
            values |= _values(result, {BROKER_DEFAULT_SOURCE})
        return values

    async def alter_broker_configs(
        self, changes: Mapping[str, str | None], *, broker: int | None = None, validate_only: bool = False
    ) -> None:
        """Set or reset (None) dynamic configuration of one broker, or the default of all (``broker`` None).

        Setting a keystore's path to what it is makes the broker read the file again. It answers success even when it
        couldn't use the new store: only a handshake proves it.

        Raises:
            KafkaRefusedError: Kafka doesn't accept a value, or the key can't be changed while it runs.
        """
        name = ALL_BROKERS if broker is None else str(broker)
        what = "all brokers" if broker is None else "broker"
        results = await self._alter(BROKER, {name: changes}, what, node=broker, validate_only=validate_only)
        for error in filter(None, results.values()):
            raise error

    async def _alter(
        self,
        kind: int,
        changes: Mapping[str, Mapping[str, str | None]],
        what: str,
        *,
        node: int | None,
        validate_only: bool = False,
    ) -> Results:
        resource = IncrementalAlterConfigsRequest.AlterConfigsResource
        results: Results = {}
        for batch in batch_by_weight(changes.items(), lambda change: len(change[1])):
            request = IncrementalAlterConfigsRequest(
                resources=[
                    resource(
                        resource_type=kind,
                        resource_name=name,
                        configs=[
                            resource.AlterableConfig(
                                name=key, config_operation=DELETE if value is None else SET, value=value
                            )
                            for key, value in entries.items()
                        ],
                    )
                    for name, entries in batch
                ],
                validate_only=validate_only,
            )
            response = await self.write(request, f"{what} configurations", node=node)
            for result in response.responses:
                thing = f"{what} {result.resource_name}".rstrip()
                results[result.resource_name] = error_of(result.error_code, thing, result.error_message)
        return results


def describe_configs_request(resources: Sequence[tuple[int, str, Sequence[str] | None]]) -> DescribeConfigsRequest:
    """Build a DescribeConfigs request for resources given as ``(type, name, keys)``."""
    resource = DescribeConfigsRequest.DescribeConfigsResource
    return DescribeConfigsRequest(
        resources=[
            resource(resource_type=kind, resource_name=name, configuration_keys=None if keys is None else list(keys))
            for kind, name, keys in resources
        ],
        include_synonyms=False,
        include_documentation=False,
        min_version=1,
    )


def _topics_of(answer: bytes, version: int) -> bytes:
    """The topics part of a Metadata response from `RequestChannel.read_raw`.

    The part before it names the brokers and a controller, for which KRaft brokers pick a random broker each time.
    """
    flexible = MetadataResponse.flexible_version_q(version)
    data = io.BytesIO(answer)
    for name, field in MetadataResponse.fields.items():
        if name == "topics":
            break
        if name != "throttle_time_ms" and field.for_version_q(version):
            field.decode(data, version=version, compact=flexible, tagged=flexible)
    return data.read()


def _values(result: Any, overriding: set[int] | frozenset[int]) -> dict[str, ConfigValue]:
    return {
        config.name: ConfigValue(
            value=config.value, overridden=config.config_source in overriding, read_only=config.read_only
        )
        for config in result.configs
    }
