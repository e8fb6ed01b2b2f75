"""Short ways to write Avro records, enums and logical types."""

from typing import Any


def order(**fields: Any) -> dict[str, Any]:
    """A record. A field is its type, or a pair of that and its other attributes."""
    pairs = {name: of if isinstance(of, tuple) else (of, {}) for name, of in fields.items()}
    return {"type": "record", "name": "Order", "fields": [{"name": n, "type": t, **m} for n, (t, m) in pairs.items()]}


def state(*symbols: str, **more: Any) -> dict[str, Any]:
    return {"type": "enum", "name": "State", "symbols": symbols, **more}


def decimal(precision: int, scale: int) -> dict[str, Any]:
    return {"type": "bytes", "logicalType": "decimal", "precision": precision, "scale": scale}


def long(meaning: str, key: str = "logicalType") -> dict[str, Any]:
    return {"type": "long", key: meaning}
