"""The table of the suites, their parts and their tests. ``python -m hack.suites`` prints the suites' names as JSON.

A hosted workflow reads those names before it has installed anything, so this file imports only the standard library.
"""

import json
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

LEVELS: Final = {"integration": "tests/integration/", "e2e": "e2e/"}
"""Folders of the tests that need servers, by the target of the Makefile that runs them."""
BUDGET_MINUTES: Final = 25
"""The limit for ``make test`` on two cores, with empty caches."""
PART_MINUTES: Final = 10
"""The time that a part should take on two slow cores. Split a suite or a part that takes much longer."""


@dataclass(frozen=True)
class Suite:
    """The tests of one subject, or a part of them.

    Attributes:
        tests: folders, files, or ``file::function``. A test belongs to the entry that matches it most closely.
        parts: the pieces in which ``.ci/run`` runs a long suite. Together they contain each of its tests once.
    """

    name: str
    tests: tuple[str, ...]
    parts: tuple[Suite, ...] = ()

    @property
    def levels(self) -> list[str]:
        """Those of ``LEVELS`` at which it has tests."""
        return [level for level, folder in LEVELS.items() if any(name.startswith(folder) for name in self.tests)]

    def has(self, test: str) -> bool:
        """Whether a test belongs to it; ``test`` is an id of pytest's, or a file."""
        matching = [name for suite in EVERY_SUITE for name in suite.tests if names_test(name, test)]
        return max(matching, key=len, default=None) in self.tests

    def may_have(self, file: str) -> bool:
        """Whether it names the file, a folder above it, or a test in it, and no other suite takes the whole file."""
        return self.has(file) or any(name.startswith(f"{file}::") for name in self.tests)


def _in_parts(name: str, tests_by_part: Mapping[str, tuple[str, ...]]) -> Suite:
    """A long suite. Keep tests that share an expensive fixture in one part, or each part has to start that fixture."""
    parts = tuple(Suite(f"{name}-{part}", tests) for part, tests in tests_by_part.items())
    return Suite(name, tuple(test for part in parts for test in part.tests), parts)


def _integration(*names: str) -> tuple[str, ...]:
    return tuple(f"tests/integration/{name}" for name in names)


def _scenarios(*names: str) -> tuple[str, ...]:
    return tuple(f"e2e/{name}" for name in names)


CORE: Final = Suite(
    "core",
    tests=(
        "tests/unit/",
        "tests/unit/simulation/test_coverage.py",
        # None of these starts a Kafka of its own: they share three brokers, and the clusters `solo` and `trio`.
        *_integration(
            "archive/test_archive_kind.py",
            "crds/",
            "cluster/test_reconcile.py",
            "topic/test_topics.py",
            "user/test_users.py",
            "group/test_groups.py",
            "replay/test_job.py",
            "replay/test_rewind.py::test_a_time_rewind_runs_once_and_can_be_undone",
            "worker/test_redrive.py::test_kafka_connect_dead_letters_are_sent_back_to_their_original_topic",
            "worker/test_worker.py::test_every_codec_is_copied_including_batches_that_the_range_splits",
        ),
        *_scenarios(
            "test_admission.py",
            "test_incident.py",
            "test_passwords.py",
            "test_placement.py::test_a_broker_takes_its_rack_from_the_zone_of_its_machine",
            "test_quickstart.py",
            "test_replay.py::test_a_replay_copies_exactly_once_although_worker_and_operator_are_killed",
            "test_retention.py",
            "test_rolling.py::test_a_static_setting_causes_a_rolling_restart_under_load_that_no_client_notices",
        ),
    ),
)
"""``make test``: every kind once."""

SIMULATION: Final = Suite(
    "simulation",
    tests=(
        "tests/unit/archive/catalog/test_catalog_model.py",
        # This test starts pytest and mypy several times, which can exceed the time limit of the quick tests.
        "tests/unit/bench/mutants/test_small_project.py",
        "tests/unit/engine/",
        "tests/unit/releases/",
        "tests/unit/simulation/",
        "tests/unit/worker/standby/",
        "tests/unit/worker/test_faults.py",
    ),
)
"""The unit tests that run reconcilers and workers against test doubles. Any change may break them, so CI always runs
them. They take two thirds of the unit tests' time, which is too long for ``make check``."""

SUITES: Final = (
    _in_parts(
        "replay",
        {
            "jobs": _integration(
                "guides/",
                "replay/",
                "replay/test_job.py::test_a_replay_completes_although_the_operator_is_killed_after_each_write",
            ),
            "workers": _integration("worker/"),
            "scenarios": _scenarios(
                "test_replay.py",
                "test_replay_approval.py",
                "test_replay_control.py",
                "test_replay_rewind.py",
                "test_replay_shop.py",
            ),
        },
    ),
    _in_parts(
        "cluster",
        {
            "reconciler": _integration("cluster/"),
            "clients": _integration(
                "doubles/",
                "kafka_client/",
                "probe/",
                "topic/test_topics.py::test_an_unreachable_cluster_is_distinguished_from_a_rejected_request",
                "topic/test_topics.py::test_a_thousand_topics_need_only_a_few_requests",
                "topic/test_topics.py::"
                "test_the_replication_factor_is_raised_and_lowered_and_the_status_reports_the_progress",
            ),
            "restarts": _scenarios(
                "test_idempotence.py",
                "test_identity.py",
                "test_lost_namespace.py",
                "test_rolling.py",
                "test_runbooks.py",
            ),
            "nodes": _scenarios("test_controllers.py", "test_nodes.py", "test_placement.py", "test_zones.py"),
        },
    ),
    _in_parts(
        "upgrade",
        {
            "kafka": (
                *_integration("cluster/test_upgrade.py", "cluster/test_log_recovery.py"),
                *_scenarios("test_upgrade.py"),
            ),
            "canary": _scenarios("test_canary.py"),
            "operator": _scenarios("test_releases.py"),
        },
    ),
    _in_parts(
        "failover",
        {
            "brokers": _integration(
                "cluster/test_broker_fencing.py",
                "cluster/test_leaders.py",
                "cluster/test_log_levels.py",
                "cluster/test_stray_folder_rescue.py",
                "cluster/test_stray_folders.py",
                "support/test_broker_entrypoint.py",
                "support/test_broker_tools.py",
                "support/test_kafka_defects.py",
                "support/test_kafka_harness.py",
                "support/test_leftovers.py",
                "support/test_local_volumes.py",
                "support/test_processes.py",
                "support/test_supervisor.py",
                "support/test_supervisor_disk.py",
                "support/test_supervisor_evidence.py",
                "support/test_supervisor_log_levels.py",
                "support/test_supervisor_strays.py",
            ),
            "scenarios": _scenarios(
                "test_chaos.py",
                "test_growing_volume.py",
                "test_lost_disk.py",
                "test_lost_machine.py",
                "test_node_died.py",
            ),
        },
    ),
    _in_parts(
        "install",
        {
            "chart": _integration("chart/", "cli/", "crds/test_new_rules.py", "demo/", "external/", "runtime/"),
            "operator": _scenarios("test_dashboards.py", "test_outage.py", "test_replicas.py", "test_teardown.py"),
            "kubernetes": _scenarios("test_cluster.py", "test_tutorial.py", "test_unkind.py"),
        },
    ),
    Suite(
        "keys",
        tests=(
            *_integration("user/", "cluster/test_certificates_reloaded.py", "cluster/test_company_pki.py"),
            *_integration("cluster/test_logins_turned_on.py"),
            *_scenarios("test_keys.py"),
        ),
    ),
    Suite("listeners", tests=_integration("listeners/")),
    Suite("retention", tests=_integration("retention/")),
    Suite("groups", tests=(*_integration("group/"), *_scenarios("test_groups.py"))),
    Suite("archive", tests=(*_integration("archive/"), *_scenarios("test_archive.py", "test_disaster.py"))),
    _in_parts(
        "standby",
        {
            "following": _integration("standby/"),
            "promotions": _integration("standby/test_moving_in.py", "standby/test_promotions.py"),
            "scenarios": _scenarios("test_switchover.py"),
            "lost-logs": _integration("standby/test_lost_logs.py"),
            "lost-registry": _scenarios("test_lost_registry.py"),
        },
    ),
    _in_parts(
        "move-in",
        {
            "with-authorizer": _scenarios("test_move_in.py::test_clients_move_from_a_cluster_with_an_authorizer"),
            "without-authorizer": _scenarios("test_move_in.py"),
        },
    ),
    Suite("beside-strimzi", tests=_scenarios("test_beside_strimzi.py")),
    Suite("contracts", tests=(*_integration("contracts/"), *_scenarios("test_contracts.py"))),
    Suite(
        "browse",
        tests=(*_integration("browse/"), *_scenarios("test_browser.py", "test_laptop.py", "test_traces.py")),
    ),
    Suite("docs", tests=_integration("docs/")),
    Suite("old-kafka", tests=_integration("old_kafka/")),
    Suite("cert-manager", tests=_integration("cluster/test_cert_manager.py")),
    Suite("argo-cd", tests=_integration("argo_cd/")),
)
"""``make test-<name>``."""

EVERY_SUITE: Final = (CORE, SIMULATION, *SUITES)
PARTS: Final = tuple(part for suite in SUITES for part in suite.parts or (suite,))
"""The pieces that ``.ci/run`` chooses from. A short suite is a single part."""
BY_NAME: Final = {suite.name: suite for suite in (*EVERY_SUITE, *PARTS)}

SKIPS: Final = {
    "without root": _integration(
        "argo_cd/",
        "cluster/test_broker_fencing.py::"
        "test_a_broker_with_a_full_disk_is_fenced_immediately_and_recovers_when_the_volume_has_grown",
        "cluster/test_broker_fencing.py::"
        "test_a_broker_with_a_read_only_disk_is_fenced_immediately_and_recovers_after_a_remount",
        "support/test_local_volumes.py",
        "support/test_supervisor_disk.py::"
        "test_a_disk_that_has_grown_and_is_still_too_full_is_reported_with_its_new_size",
        "support/test_supervisor_strays.py::"
        "test_a_container_that_waits_for_disk_space_lets_the_operator_delete_stray_folders",
        "worker/test_faults.py::test_a_replay_survives_a_disk_that_is_temporarily_full",
    ),
    "before Kubernetes 1.35": _scenarios(
        "test_placement.py::test_a_broker_takes_its_rack_from_the_zone_of_its_machine"
    ),
    "in a shallow clone": (
        "tests/unit/bench/test_earlier_release.py",
        "tests/unit/engine/restore/test_after_early_full_copies.py",
        "tests/unit/releases/",
        "e2e/test_releases.py",
    ),
    "on another Kubernetes than the embedded one": _scenarios(
        "test_canary.py::test_a_canary_that_rejects_its_followers_is_rolled_back_without_losing_a_record",
        "test_cluster.py::test_a_volume_with_a_size_limit_fills_up_and_is_deleted_with_its_claim",
        "test_cluster.py::test_a_pod_cannot_connect_to_anything_outside_kubernetes",
        "test_dashboards.py",
        "test_growing_volume.py",
        "test_lost_machine.py",
    ),
}
"""Tests that CI may skip, and where. Any other skip fails there."""


def names_test(name: str, test: str) -> bool:
    """Whether a folder, file or function is this test, or has it; ``test`` is an id of pytest's, or a file."""
    return test == name or test.startswith(name if name.endswith("/") else (f"{name}::", f"{name}["))


if __name__ == "__main__":
    print(json.dumps([suite.name for suite in EVERY_SUITE]))
