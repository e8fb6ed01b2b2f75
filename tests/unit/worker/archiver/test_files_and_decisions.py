"""The writer's files, its choice of keys and ACLs, and what it loads."""

import os
import subprocess
import sys

import pytest

from sluice.plan.archive.commits import KeyId
from sluice.plan.archive.writer_full_copy_decisions import choose_keys, select_recorded_acls
from sluice.plan.hold.deny_acls import cluster_deny_acls, topic_deny_acls
from sluice.plan.kafka_types import AclBinding
from sluice.plan.user.login_names import LastRevocation, last_revocation_acl, login_acl, revocation_acl
from sluice.plan.user.tokens import cutoff_acl, subject_owner_acl
from sluice.plan.user.user_provided_password import RevokedPassword
from sluice.worker.archiver.assignment import WriterAssignment, WriterTopics
from sluice.worker.assignment import KafkaAccess
from sluice.worker.errors import AlteredPlanError, BadPlanError


def test_a_thousand_topics_with_the_longest_names_and_eight_days_of_keys_fit_a_secret():
    names = {os.urandom(11).hex(): os.urandom(124).hex() for _ in range(1000)}
    keys = {KeyId(topic_id, f"2027-01-0{day}"): os.urandom(32) for topic_id in names for day in range(1, 9)}
    topics = WriterTopics.update(None, names, [os.urandom(11).hex() for _ in range(10_000)], keys, {1: b"k" * 32})
    assert len(topics.to_bytes()) < 800_000
    assert WriterTopics.from_bytes(topics.to_bytes()) == topics


def test_an_assignment_that_was_changed_or_is_malformed_is_refused(tmp_path):
    assignment = WriterAssignment(
        name="main",
        kafka=KafkaAccess(("a:1",)),
        kafka_id="kafka",
        group="group",
        archive_id="archive",
        timeline=1,
        url="s3://b",
        keep_seconds=60,
    )
    (file := tmp_path / "plan").write_text(assignment.to_json())
    assert WriterAssignment.read(file) == assignment
    with pytest.raises(AlteredPlanError):
        WriterAssignment.read(file, "0" * 64)
    with pytest.raises(BadPlanError, match="another release"):
        WriterAssignment.from_json('{"format": 2}')
    with pytest.raises(BadPlanError, match="can't read its list of topics and encryption keys"):
        WriterTopics.from_bytes(b"")


def test_only_todays_key_with_the_highest_number_serves():
    keys = [KeyId("a", "2027-01-02", 2), KeyId("a", "2027-01-02"), KeyId("a", "2027-01-03"), KeyId("b", "2027-01-01")]
    assert choose_keys(keys, "2027-01-02") == {"a": keys[0]}


def test_a_point_records_every_marker_and_the_acls_of_holds_but_no_right():
    recorded = {
        login_acl("billing", "billing~3fa9c2d1"),
        revocation_acl("billing"),
        last_revocation_acl("billing", LastRevocation(1, "billing~3fa9c2d1")),
        RevokedPassword("billing~3fa9c2d1", "ab-cd").build_acl("billing"),
        subject_owner_acl("client", "billing"),
        cutoff_acl("client", 1),
        *topic_deny_acls("orders"),
        *cluster_deny_acls(),
    }
    others = {
        AclBinding("Topic", "orders", "Literal", "User:billing", "*", "Delete", "Deny"),
        AclBinding("Topic", "orders", "Literal", "User:*", "*", "Delete", "Allow"),
        AclBinding("Topic", "orders", "Literal", "User:*", "*", "Write", "Deny"),
    }
    assert select_recorded_acls(recorded | others) == sorted(recorded)


def test_the_writer_starts_without_libraries_that_take_long_to_load():
    code = "import sys, sluice.worker.archiver.process, sluice.archive.store.cloud_store"
    code += "; print({'pydantic', 'numpy', 'aiohttp'} & sys.modules.keys())"
    environment = os.environ | {"PYTHONPATH": os.pathsep.join(sys.path)}
    assert subprocess.check_output([sys.executable, "-c", code], env=environment, text=True) == "set()\n"
