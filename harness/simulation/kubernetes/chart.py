"""The CRDs, webhooks and admission policies of the tree that ``sluice`` is imported from."""

import re
from functools import cache
from pathlib import Path

import yaml

import sluice

NAMESPACE = "sluice"
"""Namespace of the release, whose name is ``sluice``, too."""
WEBHOOK_CONFIGURATION = f"{NAMESPACE}-sluice"
"""The operator's setting ``webhook_configuration``. The chart binds only the policy that is named after it."""

_ROOT = Path(sluice.__file__).parents[2]
_LOADER = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
_ADMISSION = re.compile(r"^apiVersion: admissionregistration", re.MULTILINE)
_RANGE = re.compile(r"^ *\{\{- range list ([^}]*)\}\}\n(.*?)^ *\{\{- end \}\}\n", re.MULTILINE | re.DOTALL)
_LEFT_OUT = re.compile(
    r'^ *\{\{- include "sluice\.(labels|commonLabels|annotations|namespaceSelector)".*\n', re.MULTILINE
)
_VALUES = {
    'include "sluice.fullname"': "sluice",
    'include "sluice.clusterName"': WEBHOOK_CONFIGURATION,
    'include "sluice.holdsName"': f"{WEBHOOK_CONFIGURATION}-held",
    'include "sluice.namespace"': NAMESPACE,
    ".Values.webhook.timeoutSeconds": "5",
}


@cache
def load_crds():
    return [yaml.load(file.read_bytes(), _LOADER) for file in sorted((_ROOT / "crds").glob("*.yaml"))]  # noqa: S506


@cache
def load_admission_objects():
    """The chart's webhook configurations, policies and bindings with default values, without their labels."""
    texts = (file.read_text() for file in sorted((_ROOT / "helm/sluice/templates").glob("*.yaml")))
    return [body for text in texts if _ADMISSION.search(text) for body in yaml.load_all(_render(text), _LOADER) if body]


def _render(text):
    text = _RANGE.sub(lambda found: "".join(found[2].replace("{{ . }}", w) for w in re.findall(r"\w+", found[1])), text)
    return re.sub(r"\{\{(.*?)\}\}", _find_value, _LEFT_OUT.sub("", text))


def _find_value(found):
    name = found[1].strip().removeprefix("$").removesuffix(" .").removesuffix(" $")
    if name not in _VALUES:
        raise NotImplementedError(f"the double can't render {found[0]} of the chart: add it to {__name__}")
    return _VALUES[name]
