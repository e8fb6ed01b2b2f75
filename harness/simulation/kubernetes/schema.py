"""Applies a CRD's schema to an object: pruning, defaults, validation with ratcheting, and rules in CEL."""

import re
from datetime import datetime

from harness.simulation.kubernetes import cel
from harness.simulation.kubernetes.errors import FieldError, quote
from harness.simulation.kubernetes.values import encode, is_same

_TYPES = {dict: "object", list: "array", str: "string", bool: "boolean", int: "integer", float: "number"}
_TYPES[type(None)] = "null"
_BLOCKING = {"NotSupported", "Required", "TooLong", "TooMany", "TypeInvalid"}
_UNCHECKED = (
    "null: some validation rules were not checked because the object was invalid; correct the existing errors to"
    " complete validation"
)
_TIME = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)")
_KEYWORDS = {"type", "description", "format", "default", "enum", "pattern", "required", "minimum", "maximum"}
_KEYWORDS |= {"properties", "additionalProperties", "items"}
_KEYWORDS |= {f"{end}{what}" for end in ("min", "max") for what in ("Length", "Items", "Properties")}
_KEYWORDS |= {f"x-kubernetes-{name}" for name in ("validations", "preserve-unknown-fields", "int-or-string")}
_KEYWORDS |= {f"x-kubernetes-{name}" for name in ("list-type", "list-map-keys", "map-type")}


class Schema:
    """One node of a structural schema. Without a type it takes any value."""

    def __init__(self, source):
        if unknown := source.keys() - _KEYWORDS:
            raise NotImplementedError(f"the double doesn't know {sorted(unknown)} in a schema")
        self.source = source
        kind = source.get("type")
        self.types = {"number": ("number", "integer")}.get(kind, (kind,) if kind else ())
        if source.get("x-kubernetes-int-or-string"):
            self.types = ("integer", "string")
        self.properties = {name: Schema(inner) for name, inner in source.get("properties", {}).items()}
        self.values = Schema(source["additionalProperties"]) if "additionalProperties" in source else None
        self.items = Schema(source["items"]) if "items" in source else None
        self.keeps_unknown = source.get("x-kubernetes-preserve-unknown-fields", not self.types)
        self.keys = source.get("x-kubernetes-list-map-keys", ())
        self.is_unordered = source.get("x-kubernetes-list-type", "atomic") != "atomic"
        self.is_atomic = source.get("x-kubernetes-map-type") == "atomic"
        self.rules = source.get("x-kubernetes-validations", ())
        self.defaults = {
            name: one.source["default"] for name, one in self.properties.items() if "default" in one.source
        }
        self.is_time = source.get("format") == "date-time"
        inner = [one for one in (*self.properties.values(), self.values, self.items) if one]
        self.is_plain = not self.is_unordered and not self.is_time and all(one.is_plain for one in inner)

    def find_field(self, name):
        """The schema of a field, also of an unknown one."""
        return self.properties.get(name) or self.values or ANY

    def declares(self, name):
        return name in self.properties

    def identify(self, item):
        """The identity of an item of an unordered list, as ``managedFields`` writes it."""
        if not self.keys or type(item) is not dict:
            return f"v:{encode(item).decode()}"
        return f"k:{encode({key: item.get(key, self.items.defaults.get(key)) for key in self.keys}).decode()}"


ANY = Schema({})


def coerce(schema, value, old, path, unknown):
    """The value with defaults, without nulls and unknown fields, whose paths are added to ``unknown``."""
    if value is old:
        return value
    kind = type(value)
    if kind is dict and schema.types:
        result = {}
        before = old if type(old) is dict else {}
        for name, inner in value.items():
            if field := schema.properties.get(name) or schema.values:
                if type(inner) is str:
                    result[name] = inner
                elif inner is not None:
                    result[name] = coerce(field, inner, before.get(name), f"{path}{name}.", unknown)
            elif schema.keeps_unknown:
                result[name] = inner
            else:
                unknown.append(path + name)
        for name, default in schema.defaults.items():
            if name not in result:
                result[name] = coerce(schema.properties[name], default, None, "", unknown)
        return result
    if kind is list and schema.items:
        return [coerce(schema.items, item, None, f"{path[:-1]}[{at}].", unknown) for at, item in enumerate(value)]
    return int(value) if kind is float and value.is_integer() and abs(value) < 2**53 else value


def find_untyped(schema, value, path=""):
    """The faults for which server-side apply can't read a value at all."""
    if value is None or len(schema.types) == 0 or "x-kubernetes-int-or-string" in schema.source:
        return
    found = _TYPES[type(value)]
    if found not in schema.types and not (found == "number" and "integer" in schema.types):
        yield f"{path}: expected {schema.types[0]}, got {quote(value)}"
    elif found == "object":
        for name, inner in value.items():
            if name in schema.properties or schema.values or schema.keeps_unknown:
                yield from find_untyped(schema.find_field(name), inner, f"{path}.{name}")
            else:
                yield f"{path}.{name}: field not declared in schema"
    elif found == "array":
        if schema.is_unordered and len({schema.identify(item) for item in value}) < len(value):
            yield f"{path}: duplicate entries"
        for at, item in enumerate(value):
            if schema.is_unordered and item is None:
                yield f"{path}: element {at}: an associative list may not have a null element"
            elif schema.keys and type(item) is dict and not (item.keys() | schema.items.defaults) & set(schema.keys):
                yield f"{path}: element {at}: associative list with keys has an element that omits all key fields"
            yield from find_untyped(schema.items, item, f"{path}[{at}]")


def validate(schema, body, old):
    """The faults of an object. Values that are as in ``old`` aren't looked at (ratcheting)."""
    errors, ruled = [], []
    _check(schema, body, old, "", "", errors, ruled)
    if any(error.reason in _BLOCKING for error in errors):
        return [*errors, FieldError("", "Invalid", _UNCHECKED)]
    for node, value, before, path in ruled:
        errors += _check_rules(node, value, before, path)
    return errors


def _check(schema, value, old, path, rule_path, errors, ruled):
    """Add the value's faults to ``errors``, and the changed values that have rules to ``ruled``."""
    if not schema.types or (old is not None and is_same(value, old)):
        return
    found = _TYPES[type(value)]
    if found not in schema.types:
        words = f'"{found}": {path} in body must be of type {",".join(schema.types)}: "{found}"'
        errors.append(FieldError(path, "TypeInvalid", words))
        return
    if schema.rules:
        ruled.append((schema, value, old, rule_path))
    source = schema.source
    if found == "object":
        dot = "." if path else ""
        before = old if type(old) is dict else {}
        _check_size(source, "Properties", len(value), path, errors)
        errors += [
            FieldError(path + dot + name, "Required") for name in source.get("required", ()) if name not in value
        ]
        for name, inner in value.items():
            if field := schema.properties.get(name):
                _check(field, inner, before.get(name), path + dot + name, rule_path + dot + name, errors, ruled)
            elif schema.values:
                _check(schema.values, inner, before.get(name), path + dot + name, f"{rule_path}[{name}]", errors, ruled)
    elif found == "array":
        _check_size(source, "Items", len(value), path, errors)
        before = {schema.identify(item): item for item in old} if schema.keys and type(old) is list else {}
        counts = {}
        for at, item in enumerate(value):
            identity = schema.identify(item) if schema.is_unordered else at
            counts[identity] = counts.get(identity, 0) + 1
            if counts[identity] == 2:
                errors.append(FieldError(f"{rule_path}[{at}]", "Duplicate", identity[2:]))
            _check(schema.items, item, before.get(identity), f"{path}[{at}]", f"{rule_path}[{at}]", errors, ruled)
    else:
        _check_scalar(schema, value, path, errors)


def _check_size(source, what, size, path, errors):
    if size > (most := source.get(f"max{what}", size)):
        errors.append(FieldError(path, "TooMany", f"{size}: must have at most {most} items"))
    if size < (least := source.get(f"min{what}", 0)):
        errors.append(
            FieldError(path, "Invalid", f"{size}: {path} in body should have at least {least} {what.lower()}")
        )


def _check_scalar(schema, value, path, errors):
    source = schema.source

    def refuse(words, reason="Invalid"):
        errors.append(FieldError(path, reason, f"{quote(value)}: {path} in body {words}"))

    if type(value) is str:
        if len(value) > source.get("maxLength", len(value)):
            errors.append(FieldError(path, "TooLong", f"may not be more than {source['maxLength']} bytes"))
        elif len(value) < source.get("minLength", 0):
            refuse(f"should be at least {source['minLength']} chars long")
        elif "pattern" in source and not cel.matches(value, source["pattern"]):
            refuse(f"should match '{source['pattern']}'")
        if schema.is_time and _read_time(value) is None:
            refuse(f"must be of type date-time: {quote(value)}", "TypeInvalid")
    elif type(value) is not bool:
        if source.get("format") == "int32" and not -(2**31) <= value < 2**31:
            errors.append(
                FieldError("", "Invalid", f'"": Checked value must be of type integer with format int32 in {path}')
            )
        if value < source.get("minimum", value):
            refuse(f"should be greater than or equal to {source['minimum']}")
        if value > source.get("maximum", value):
            refuse(f"should be less than or equal to {source['maximum']}")
    if "enum" in source and value not in source["enum"]:
        allowed = ", ".join(map(quote, source["enum"]))
        errors.append(FieldError(path, "NotSupported", f"{quote(value)}: supported values: {allowed}"))


def _check_rules(schema, value, old, path):
    rules = [rule for rule in schema.rules if old is not None or "oldSelf" not in rule["rule"]]
    if not path and old is not None and value.get("spec") is old.get("spec"):
        rules = [rule for rule in rules if "status" in rule["rule"]]
    if not rules:
        return
    if path:
        typed, typed_old = _to_cel(schema, value), _to_cel(schema, old)
    else:  # a status is large and changes often, and rules read only its numbers
        spec = schema.find_field("spec")
        typed, typed_old = (
            {**one, "spec": _to_cel(spec, one["spec"])} if one and "spec" in one else one for one in (value, old)
        )
    shown = quote(schema.source.get("type", ""))
    for rule in rules:
        message = rule.get("message", f"failed rule: {rule['rule']}")
        try:
            if cel.compile_expression(rule["rule"])(typed, typed_old) is True:
                continue
        except cel.ERRORS as error:
            why = f"no such key: {error.args[0]}" if isinstance(error, KeyError) else error
            yield FieldError(path, "Invalid", f"{shown}: {why} evaluating rule: {message}")
            continue
        if "messageExpression" in rule:
            message = cel.compile_expression(rule["messageExpression"])(typed, typed_old)
        reason = rule.get("reason", "FieldValueInvalid").removeprefix("FieldValue")
        field = (path + rule.get("fieldPath", "")).removeprefix(".")
        yield FieldError(field, reason, f"{shown}: {message}" if reason == "Invalid" else message)


def _to_cel(schema, value):
    if schema.is_plain:
        return value
    if type(value) is dict:
        return {name: _to_cel(schema.find_field(name), inner) for name, inner in value.items()}
    if type(value) is list and schema.items:
        return (cel.UnorderedList if schema.is_unordered else list)(_to_cel(schema.items, item) for item in value)
    return _read_time(value) if schema.is_time and type(value) is str else value


def _read_time(text):
    try:
        return datetime.fromisoformat(text.upper()) if _TIME.fullmatch(text.upper()) else None
    except ValueError:
        return None
