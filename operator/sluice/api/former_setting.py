"""Settings of a topic that Sluice changes for a while, and remembers in a status until it has put them back."""

from pydantic import Field

from sluice.api.base import Model


class FormerSetting(Model):
    """A setting of the topic as it was before Sluice changed it."""

    name: str = Field(description="Name of the setting.")
    value: str = Field(description="Value of the setting before Sluice changed it.")
    overridden: bool = Field(
        description="True if the value was set on the topic itself, false if it was the cluster's default."
    )
