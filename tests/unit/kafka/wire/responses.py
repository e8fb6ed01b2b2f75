"""Framed responses of a given size, as a broker sends them."""

import random


def response(number: int, size: int) -> bytes:
    body = random.Random(number).randbytes(size)  # noqa: S311
    return (size + 4).to_bytes(4, "big") + number.to_bytes(4, "big") + body
