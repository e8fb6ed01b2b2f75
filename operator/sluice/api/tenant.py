"""Tenants of a MessagingCluster: namespaces, each with the names in Kafka that it may use."""

from typing import Annotated, Final

from pydantic import Field

from sluice.api.base import Model, cel, pattern_message, rules

TENANT_NAMESPACE: Final = r"^([a-z0-9]([a-z0-9-]*[a-z0-9])?|[*])$"
MAX_PREFIX: Final = 60

Prefix = Annotated[
    str,
    Field(
        max_length=MAX_PREFIX,
        pattern=r"^[a-zA-Z0-9][a-zA-Z0-9._-]*$",
        json_schema_extra=pattern_message(
            'a prefix has to start with a letter or digit, and may contain only letters, digits, dots, underscores and hyphens. Wildcards are not supported: write "shop." instead of "shop.*"'
        ),
    ),
]


class Tenant(Model):
    """A namespace, and the names in Kafka that it may use."""

    model_config = rules(
        cel(
            "has(self.prefixes) != (has(self.allNames) && self.allNames)",
            "a tenant needs either prefixes or allNames: true, but not both",
        ),
        cel(
            "self.__namespace__ != '*' || !has(self.prefixes)",
            "prefixes belong to one namespace: specify that namespace instead of *, or set allNames: true",
        ),
        cel(
            "!has(self.reads) || self.reads.all(p, !p.startsWith('sluice-') && !'sluice-'.startsWith(p))",
            "reads can't include Sluice's own topics, which start with sluice-: use a longer or another prefix",
        ),
    )

    namespace: str = Field(
        max_length=63,
        pattern=TENANT_NAMESPACE,
        json_schema_extra=pattern_message("namespace has to be the name of one namespace, or * alone"),
        description="The tenant's namespace, which must also be in `allowedNamespaces`. With `allNames`, `*` means "
        "every allowed namespace that has no entry of its own.",
    )
    prefixes: list[Prefix] | None = Field(
        default=None,
        min_length=1,
        max_length=20,
        description="Prefixes, such as `shop.`, for the names of the tenant's topics, groups, transactional ids, users and schema subjects. They can't overlap with those of another tenant.",
        json_schema_extra={"x-kubernetes-list-type": "set"},
    )
    all_names: bool | None = Field(
        default=None,
        description="Set this to `true` instead of `prefixes` to let the namespace use every name, except those under "
        "another tenant's prefixes and the internal names of Kafka and Sluice. Such namespaces aren't isolated from "
        "each other.",
    )
    reads: list[Prefix] | None = Field(
        default=None,
        max_length=20,
        description="Prefixes of other topics that the tenant may read. Its Users may have `Read` and `Describe` on "
        "these topics, its ConsumerGroups and Rewinds may list them, and its ReplayJobs may copy from them.",
        json_schema_extra={"x-kubernetes-list-type": "set"},
    )
