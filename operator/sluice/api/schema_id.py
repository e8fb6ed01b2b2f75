"""The id that a schema registry gives to a version of a schema."""

from typing import Annotated

from pydantic import Field

SchemaId = Annotated[int, Field(ge=0, le=2**31 - 1)]
