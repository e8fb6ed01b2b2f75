"""A search checks its expression against the topic's schema before it reads a record."""

from types import SimpleNamespace

import pytest

from sluice.browse.search import SearchSelection, check_expression
from sluice.browse.session import BrowseError
from tests.unit.cel.typed_orders import JSON, PROTOBUF

RANGE = SimpleNamespace(with_note=lambda note: [note])


async def test_a_name_that_the_enum_lacks_is_refused_with_the_nearest():
    with pytest.raises(BrowseError, match=r"^--where: .* Did you mean: value.status != 'SHIPPED'$"):
        await check_expression(SearchSelection(where="value.status != 'SHIPED'", text="a"), PROTOBUF, RANGE)
    assert await check_expression(SearchSelection(where="value.status != 'SHIPPED'"), PROTOBUF, RANGE) is RANGE


async def test_a_field_that_may_exist_though_it_isnt_declared_gives_a_note():
    (note,) = await check_expression(SearchSelection(where="value.open.amout > 1"), JSON, RANGE)
    assert note.endswith("Did you mean: value.open.amount > 1")
