"""Parts that Kubernetes defines and that are passed on as they are: their fields are known, so that a typo is refused.

Values are judged by Kubernetes alone, whose release decides what they may be.
"""

from typing import Any

from pydantic import Field

from sluice.api.base import FreeForm, Model


class Passed(Model):
    """A part that is passed on."""

    def given(self) -> dict[str, Any]:
        """Only the fields that the user has set: writing out a default would change the pod template."""
        return self.model_dump(mode="json", by_alias=True, exclude_unset=True)


class ResourceRequirements(Passed):
    """Requests and limits of a container."""

    requests: FreeForm | None = Field(
        default=None, description="Resource requests of the container, such as `cpu` and `memory`."
    )
    limits: FreeForm | None = Field(
        default=None, description="Resource limits of the container, such as `cpu` and `memory`."
    )


class Toleration(Passed):
    """A taint that pods tolerate."""

    key: str | None = Field(default=None, description="Key of the taint. If empty, all keys match.")
    operator: str | None = Field(
        default=None, description="How the key and the value are compared. Defaults to `Equal`."
    )
    value: str | None = Field(default=None, description="Value of the taint.")
    effect: str | None = Field(default=None, description="Effect of the taint. If empty, all effects match.")
    toleration_seconds: int | None = Field(
        default=None,
        description="How many seconds the pod tolerates a `NoExecute` taint. By default, there is no limit.",
    )


class LabelSelectorRequirement(Passed):
    """A condition on one label."""

    key: str = Field(description="Label.")
    operator: str = Field(description="`In`, `NotIn`, `Exists` or `DoesNotExist`.")
    values: list[str] = Field(
        default_factory=list, description="Values to compare with, if the operator is `In` or `NotIn`."
    )


class LabelSelector(Passed):
    """Labels that objects must have."""

    match_labels: dict[str, str] = Field(
        default_factory=dict, description="Labels that an object must have, with exactly these values."
    )
    match_expressions: list[LabelSelectorRequirement] = Field(
        default_factory=list, description="Label selector requirements. An object must meet all of them."
    )


class TopologySpreadConstraint(Passed):
    """Constraint on the spread of pods over Kubernetes nodes."""

    max_skew: int = Field(description="Largest permitted difference between the numbers of pods in two domains.")
    topology_key: str = Field(
        description="Key of a node label. Nodes with the same value form a domain, and pods are spread over the domains."
    )
    when_unsatisfiable: str = Field(description="`DoNotSchedule` or `ScheduleAnyway`.")
    label_selector: LabelSelector | None = Field(
        default=None, description="Selects the pods that are counted in each domain."
    )
    match_label_keys: list[str] = Field(
        default_factory=list,
        description="Keys of pod labels. A pod is counted only if its values for these labels match this pod's.",
    )
    min_domains: int | None = Field(
        default=None, description="Minimum number of domains (values of `topologyKey`) over which pods are spread."
    )
    node_affinity_policy: str | None = Field(
        default=None,
        description="Whether the pod's node affinity is respected (`Honor`) or not (`Ignore`) when domains are counted.",
    )
    node_taints_policy: str | None = Field(default=None, description="`Honor` or `Ignore` taints.")


class IPBlock(Passed):
    """A range of addresses."""

    cidr: str = Field(description="Range of IP addresses, such as `10.0.0.0/8`.")
    except_: list[str] = Field(alias="except", default_factory=list, description="IP ranges to exclude from `cidr`.")


class NetworkPolicyPeer(Passed):
    """Pods or addresses that may connect."""

    pod_selector: LabelSelector | None = Field(
        default=None,
        description="Pods that may connect. An empty selector matches all pods of the selected namespaces.",
    )
    namespace_selector: LabelSelector | None = Field(
        default=None,
        description="Namespaces whose pods may connect. An empty selector matches all namespaces. Default: the cluster's namespace.",
    )
    ip_block: IPBlock | None = Field(
        default=None,
        description="IP addresses that may connect. Use this field instead of `podSelector` and `namespaceSelector`.",
    )
