"""Tenants of a MessagingCluster: namespaces, each with the prefixes of its names in Kafka."""

from typing import Annotated

from pydantic import Field

from sluice.api.base import Model, pattern_message

Prefix = Annotated[
    str,
    Field(
        max_length=60,
        pattern=r"^[a-zA-Z0-9][a-zA-Z0-9._-]*$",
        json_schema_extra=pattern_message(
            'a prefix has to start with a letter or digit, and may contain only letters, digits, dots, underscores and hyphens. Wildcards are not supported: write "shop." instead of "shop.*"'
        ),
    ),
]


class Tenant(Model):
    """A namespace, and the names in Kafka that belong to it."""

    namespace: str = Field(
        max_length=63,
        pattern=r"^[a-z0-9]([a-z0-9-]*[a-z0-9])?$",
        json_schema_extra=pattern_message("namespace has to be the name of one namespace, without a wildcard"),
        description="The tenant's namespace, which must also be in `allowedNamespaces`.",
    )
    prefixes: list[Prefix] = Field(
        min_length=1,
        max_length=20,
        description="Prefixes, such as `shop.`, for the names of the tenant's topics, groups, transactional ids, users and schema subjects. They can't overlap with those of another tenant.",
        json_schema_extra={"x-kubernetes-list-type": "set"},
    )
