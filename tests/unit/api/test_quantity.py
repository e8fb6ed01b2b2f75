"""Quantities are recognized as Kubernetes writes them, and only those of a sensible size are computed."""

from decimal import Decimal

import pytest

from sluice.api.quantity import is_quantity, parse_quantity


@pytest.mark.parametrize(
    ("text", "number"),
    [("500m", "0.5"), (".5", "0.5"), ("2.", "2"), ("1.5Ki", "1536"), ("1e3", "1000"), ("1E", "1e18")],
)
def test_a_quantity_is_recognized_and_computed(text, number):
    assert is_quantity(text)
    assert parse_quantity(text) == Decimal(number)


@pytest.mark.parametrize("text", ["", ".", "2GB", "1 Gi", "-1", "1e", "1e3Ki"])
def test_other_text_is_no_quantity(text):
    assert not is_quantity(text)


def test_a_quantity_with_a_huge_exponent_is_recognized_but_not_computed():
    assert is_quantity("1e999999")
    with pytest.raises(ValueError, match="isn't a quantity"):
        parse_quantity("1e999999")
