"""The heap and the Java options of a converted node pool."""

import re
from typing import Any, Final

from sluice.api.node_pool import HEAP_UNITS
from sluice.plan.cluster.storage.volumes import quantity_bytes
from sluice.plan.importing.strimzi_cluster.pod_templates import drop_empty
from sluice.plan.importing.strimzi_cluster.report import FieldOutcome, FieldReport
from sluice.plan.importing.strimzi_fields import StrimziFields

_SMALLEST_HEAP: Final = 2**30
"""The heap that Kafka's own start script sets."""
_LARGEST_HEAP: Final = 5 * 2**30
"""The largest heap that Strimzi derives from a Kafka node's memory."""
_MAXIMUM_SHARE: Final = "MaxRAMPercentage"
_INITIAL_SHARE: Final = "InitialRAMPercentage"
_FULL_HEAP: Final = "Sluice starts a node with its full heap, which jvm.heap sets"


def convert_jvm(jvm: StrimziFields, resources: StrimziFields, pool: str, report: FieldReport) -> dict[str, Any]:
    """Convert Strimzi's ``jvmOptions`` to the ``jvm`` of a ``pool``. Fields that remain unread are reported later."""
    heap = _convert_heap(jvm, resources, pool, report)
    switches = jvm.inside("-XX")
    # Sluice always passes -Xms and -Xmx, which override these settings.
    report.add(FieldOutcome.HARMLESS, jvm, "-Xms", _FULL_HEAP)
    report.add(FieldOutcome.HARMLESS, switches, _INITIAL_SHARE, _FULL_HEAP)
    report.add(FieldOutcome.HARMLESS, switches, _MAXIMUM_SHARE, "replaced by jvm.heap")
    names = [name for name in switches.list_names() if name not in (_INITIAL_SHARE, _MAXIMUM_SHARE)]
    options = [_format_switch(name, switches.require_text(name)) for name in names]
    options += [
        f"-D{entry.require_text('name')}={entry.take_text('value') or ''}" for entry in jvm.each("javaSystemProperties")
    ]
    if jvm.take_flag("gcLoggingEnabled", default=False):
        options.append("-Xlog:gc*:stdout:time")
    return drop_empty({"heap": heap, "options": options})


def _convert_heap(jvm: StrimziFields, resources: StrimziFields, pool: str, report: FieldReport) -> str | None:
    """A pool's ``jvm.heap``; None if Sluice's default, which is half of the memory limit, corresponds to Strimzi's."""
    if (maximum := jvm.take_text("-Xmx")) is not None:
        # A size without a unit is in bytes.
        return f"{int(maximum) // 1024}k" if re.fullmatch(r"[0-9]{1,20}", maximum) else maximum
    limit = _read_memory(resources, "limits")
    share = _read_maximum_share(jvm.inside("-XX"))
    if limit is None:
        size, basis = _choose_heap_without_limit(_read_memory(resources, "requests"))
    elif share is not None:
        size, basis = int(limit * share), f"the share of the memory limit that {_MAXIMUM_SHARE} sets"
    else:
        size, basis = min(limit // 2, _LARGEST_HEAP), None
    if (initial := _read_initial_heap(jvm)) > size:
        size, basis = initial, "the value of -Xms"
    if basis is None:
        return None
    heap = _format_heap(size)
    explanation = f"jvm.heap is {heap}, which is {basis}"
    if limit is None:
        explanation += (
            ". Without -Xmx and a memory limit, the old heap depended on the Kubernetes node's memory, whereas Sluice's"
            " default is 512 MiB. Compare the value with the heap that the old nodes use, and request about twice as"
            " much memory"
        )
    report.add_path(FieldOutcome.DIFFERENT, jvm.owner, f"pool {pool}", explanation)
    return heap


def _choose_heap_without_limit(request: int | None) -> tuple[int, str]:
    """A heap in bytes for nodes that request this much memory, and the basis of that size."""
    if request is None or request // 2 < _SMALLEST_HEAP:
        return _SMALLEST_HEAP, "the default of Kafka's start script"
    if request // 2 > _LARGEST_HEAP:
        return _LARGEST_HEAP, "the largest heap that Strimzi chooses for Kafka"
    return request // 2, "half of the memory request"


def _read_memory(resources: StrimziFields, part: str) -> int | None:
    """The memory in ``requests`` or ``limits``, in bytes."""
    # A separate reader, because the other resources are copied as they are and must not count as unread.
    amounts = StrimziFields(resources.peek(part), resources.locate(part), resources.owner)
    if (text := amounts.take_text("memory")) is None:
        return None
    try:
        return quantity_bytes(text)
    except ValueError:
        raise amounts.reject("memory", f"is {text}: set a quantity such as 4Gi") from None


def _read_maximum_share(switches: StrimziFields) -> float | None:
    if (text := switches.take_text(_MAXIMUM_SHARE)) is None:
        return None
    if not re.fullmatch(r"[0-9]+(\.[0-9]*)?", text) or not 0 < float(text) <= 100:
        raise switches.reject(_MAXIMUM_SHARE, f"is {text}: set a percentage such as 50")
    return float(text) / 100


def _read_initial_heap(jvm: StrimziFields) -> int:
    """The value of ``-Xms`` in bytes; 0 if it isn't set."""
    text = jvm.take_text("-Xms") or "0"
    if (size := re.fullmatch(r"([0-9]{1,20})([kmg]?)", text.lower())) is None:
        raise jvm.reject("-Xms", f"is {text}: set a size such as 2g")
    return int(size[1]) * HEAP_UNITS[size[2]]


def _format_heap(size: int) -> str:
    mebibytes = size // HEAP_UNITS["m"]
    return f"{mebibytes}m" if mebibytes % 1024 else f"{mebibytes // 1024}g"


def _format_switch(name: str, value: str) -> str:
    sign = {"true": "+", "false": "-"}.get(value.lower())
    return f"-XX:{sign}{name}" if sign else f"-XX:{name}={value}"
