"""A kind is declared once. These places can't be derived from the declaration, so they are compared with it."""

import pytest

from harness.builds.cache import ROOT
from sluice.api.objects import KINDS
from sluice.cli.main import app
from sluice.cli.usage_errors_and_suggestions import _TYPES
from sluice.manifests import labels
from sluice.manifests.client_config import USER_LABEL


@pytest.mark.parametrize("name", ["plural", "short", "noun"])
def test_each_kind_has_names_of_its_own(name):
    assert len({getattr(kind, name) for kind in KINDS.values()} - {""}) == len(KINDS)


@pytest.mark.parametrize("kind", [kind for kind in KINDS.values() if kind.name_field], ids=lambda kind: kind.kind)
def test_the_field_with_the_name_in_kafka_exists(kind):
    assert kind.name_field in {field.alias for field in kind.spec.model_fields.values()}


def test_kinds_name_the_event_for_what_they_leave_in_kafka_unless_they_have_a_cleanup_of_their_own():
    assert {name for name, kind in KINDS.items() if not kind.kept_event} == {"MessagingCluster", "ReplayJob"}


def test_labels_that_name_an_owner_follow_from_its_kind():
    assert (labels.owner_label("ReplayJob"), labels.owner_label("User")) == (labels.REPLAY_JOB, USER_LABEL)


def test_a_kinds_group_of_commands_knows_its_type_for_kubectl():
    groups = {group.name for group in app.registered_groups}
    wanted = {kind.noun: kind.plural for kind in KINDS.values() if kind.noun in groups}
    assert wanted
    assert wanted.items() <= _TYPES.items()
    assert set(_TYPES.values()) <= {kind.plural for kind in KINDS.values()}


def test_the_simulation_has_a_subject_for_every_kind():
    texts = [file.read_text() for file in (ROOT / "harness/simulation/subjects").rglob("*.py")]
    assert [kind for kind in KINDS if not any(f'"{kind}"' in text for text in texts)] == []
