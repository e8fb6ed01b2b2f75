"""Answers about the settings of topics, brokers and groups."""

from functools import lru_cache, partial

from kafka.protocol import admin

from harness.simulation.kafka import settings
from harness.simulation.kafka.answers.calls import Outcome, Reply, answers
from harness.simulation.kafka.errors import RefusalError
from harness.simulation.kafka.topics import is_valid_name

_TOPIC, _BROKER, _GROUP = 2, 4, 32
_SET, _DELETE = 0, 1


def _require(call, operation, resource):
    if resource.resource_type == _BROKER:
        call.require(operation)
    else:
        call.require(operation, {_TOPIC: "Topic", _GROUP: "Group"}[resource.resource_type], resource.resource_name)


@lru_cache(maxsize=4096)
def _make_entry(name, value, source, kind, read_only=False):
    return Reply(
        name=name,
        value=value,
        read_only=read_only,
        config_source=source,
        is_sensitive=False,
        synonyms=[],
        config_type=kind,
        documentation=None,
    )


def _describe_topic(kafka, name, keys, node):
    if not is_valid_name(name):
        raise RefusalError("INVALID_TOPIC")
    own = kafka.find_topic(name).config
    return [
        _make_entry(
            key, *((own[key], settings.OF_TOPIC) if key in own else kafka.find_topic_default(key, node)), of.type
        )
        for key, of in settings.TOPIC_SETTINGS.items()
        if not keys or key in keys
    ]


def _describe_group(kafka, name, keys):
    own = kafka.group_configs.get(name, {})
    return [
        _make_entry(key, own.get(key, of.default), settings.OF_GROUP if key in own else settings.DEFAULT, of.type)
        for key, of in settings.GROUP_SETTINGS.items()
        if not keys or key in keys
    ]


def _describe_broker(kafka, name, keys, node):
    """A broker reports the values that it uses, but the source of the stored ones, also if it has ignored those."""
    known = settings.BROKER_SETTINGS
    values = kafka.list_known_defaults(node)
    layers = {settings.OF_ALL_BROKERS: values}
    if name:
        broker = kafka.brokers[int(name)]
        values = {key: known[key].default for key in keys or known if key in known} | kafka.list_in_effect(broker.id)
        static = kafka.static_config | (broker.properties or {})
        layers = {settings.OF_BROKER: broker.config, **layers, settings.STATIC: static}
    return [
        _make_entry(
            key,
            value,
            next((source for source, config in layers.items() if key in config), settings.DEFAULT),
            known[key].type if key in known else 0,
            key in settings.STATIC_SETTINGS,
        )
        for key, value in values.items()
        if not keys or key in keys
    ]


@answers(admin.DescribeConfigsRequest)
def describe_configs(kafka, request, call):
    replies = []
    for resource in request.resources:
        kind, name = resource.resource_type, resource.resource_name
        with Outcome(resource_type=kind, resource_name=name, error_message=None, configs=[]) as reply:
            _require(call, "DescribeConfigs", resource)
            describe = {
                _TOPIC: partial(_describe_topic, node=call.node),
                _BROKER: partial(_describe_broker, node=call.node),
                _GROUP: _describe_group,
            }[kind]
            reply.configs = describe(kafka, name, resource.configuration_keys)
        replies.append(reply)
    return Reply(results=replies)


@answers(admin.IncrementalAlterConfigsRequest, writes=True)
def alter_configs(kafka, request, call):
    replies = []
    for resource in request.resources:
        kind, name = resource.resource_type, resource.resource_name
        with Outcome(resource_type=kind, resource_name=name, error_message=None) as reply:
            _require(call, "AlterConfigs", resource)
            if any(config.config_operation not in (_SET, _DELETE) for config in resource.configs):
                raise NotImplementedError("the double neither appends to a setting nor subtracts from one")
            changes = {one.name: one.value if one.config_operation == _SET else None for one in resource.configs}
            if kind == _TOPIC:
                call.admit_settings(resource.configs)
            if kind == _BROKER:
                node = int(name) if name else None
                kafka.set_broker_config(changes, node, validate_only=request.validate_only, validator=call.node)
            else:
                alter = kafka.set_config if kind == _TOPIC else kafka.set_group_config
                alter(name, changes, validate_only=request.validate_only)
        replies.append(reply)
    return Reply(responses=replies)
