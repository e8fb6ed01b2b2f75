"""The table of the suites: which tests each has, which sources it is about, and how long it takes."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass
from fnmatch import fnmatchcase
from typing import Final

LEVELS: Final = {"integration": "tests/integration/", "e2e": "e2e/"}
"""Folders of the tests that need servers, by the target of the Makefile that runs them."""
BUDGET_MINUTES: Final = {"test": 25, "test-all": 100}
"""On two cores; ``make test`` with empty caches."""


@dataclass(frozen=True)
class Suite:
    """Tests of one subject.

    Attributes:
        minutes: on two cores, after ``make test``; ``docs/development/testing.md`` says how they were measured.
        tests: folders, files, or ``file::function``. A test belongs to the suite that names it most closely.
        sources: patterns of the files that it is about. They decide which suites CI runs first.
    """

    name: str
    minutes: float
    tests: tuple[str, ...]
    sources: tuple[str, ...]

    @property
    def levels(self) -> list[str]:
        """Those of ``LEVELS`` at which it has tests."""
        return [level for level, folder in LEVELS.items() if any(name.startswith(folder) for name in self.tests)]

    def concerns(self, files: Collection[str]) -> bool:
        """Whether one of these files is a source of it, or has tests of it."""
        return any(self.may_have(file) or any(fnmatchcase(file, one) for one in self.sources) for file in files)

    def may_have(self, file: str) -> bool:
        """Whether it names the file, a folder above it, or a test in it, and no other suite takes the whole file."""
        return suite_of(file) is self or any(name.startswith(f"{file}::") for name in self.tests)


def _integration(*names: str) -> tuple[str, ...]:
    return tuple(f"tests/integration/{name}" for name in names)


def _scenarios(*names: str) -> tuple[str, ...]:
    return tuple(f"e2e/{name}" for name in names)


def _package(*patterns: str) -> tuple[str, ...]:
    return tuple(f"operator/sluice/{pattern}" for pattern in patterns)


CORE: Final = Suite(
    "core",
    minutes=22,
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
            "replay/test_rewind.py::test_to_a_time_once_and_back",
            "worker/test_redrive.py::test_connects_dead_letters_go_back_to_where_they_come_from",
            "worker/test_worker.py::test_copies_all_codecs_whole_and_opened_at_the_edges",
        ),
        *_scenarios(
            "test_admission.py",
            "test_incident.py",
            "test_passwords.py",
            "test_quickstart.py",
            "test_replay.py::test_it_is_exactly_once_though_worker_and_operator_are_killed_and_the_worker_once_more",
            "test_retention.py",
            "test_rolling.py::test_a_static_configuration_rolls_node_by_node_under_load_and_no_client_notices",
        ),
    ),
    sources=(),
)
"""``make test``: every kind once. Its minutes are with empty caches."""

SIMULATION: Final = Suite(
    "simulation",
    minutes=10,
    tests=(
        "tests/unit/archive/test_catalog_model.py",
        "tests/unit/bench/test_histories_of_benchmarks.py",
        "tests/unit/engine/",
        "tests/unit/simulation/",
        "tests/unit/worker/standby/",
        "tests/unit/worker/test_faults.py",
    ),
    sources=(),
)
"""The unit tests that run reconcilers and workers against test doubles. Any change may break them, so CI always runs
them. They take two thirds of the unit tests' time, which is too long for ``make check``."""

SUITES: Final = (
    Suite(
        "replay",
        minutes=22,
        tests=(
            *_integration(
                "guides/",
                "replay/",
                "replay/test_job.py::test_an_operator_killed_after_each_single_effect_goes_on_where_it_was",
                "worker/",
            ),
            *_scenarios(
                "test_replay.py",
                "test_replay_approval.py",
                "test_replay_control.py",
                "test_replay_rewind.py",
                "test_replay_shop.py",
            ),
        ),
        sources=(
            *_package("*replay*", "*worker*", "*approval*", "*/topic_policies.py", "journal/*", "*schema/*", "cel/*"),
            *_package("kafka/wire/*", "kafka/record*"),
            "*/support/replay*",
            "*/support/redrive*",
            *("examples/replay-safe-consumer/*", "docs/guides/replay-safe-consumers.md", "docs/guides/incident.md"),
        ),
    ),
    Suite(
        "cluster",
        minutes=21,
        tests=(
            *_integration(
                "cluster/",
                "doubles/",
                "kafka_client/",
                "probe/",
                "topic/test_topics.py::test_a_dead_cluster_is_told_apart_from_a_refusal",
                "topic/test_topics.py::test_a_thousand_topics_take_a_handful_of_requests",
                "topic/test_topics.py::test_replicas_are_raised_and_lowered_and_the_object_says_that_it_is_on_its_way",
            ),
            *_scenarios(
                "test_controllers.py",
                "test_idempotence.py",
                "test_identity.py",
                "test_lost_namespace.py",
                "test_nodes.py",
                "test_rolling.py",
                "test_runbooks.py",
                "test_zones.py",
            ),
        ),
        sources=(
            *_package("*/cluster*", "*/topic*", "*/probe*", "plan/replicas/*", "manifests/*"),
            *("operator/sluice/kafka/admin/*", "docs/runbooks/*", "examples/quickstart/*"),
            *("tests/simulation/kafka/*", "tests/simulation/kubernetes/*"),
        ),
    ),
    Suite(
        "upgrade",
        minutes=28,
        tests=(
            *_integration("cluster/test_upgrade.py", "cluster/test_log_recovery.py"),
            *_scenarios("test_releases.py", "test_upgrade.py"),
        ),
        sources=(
            *_package(
                "*upgrade*", "*/restart_gate.py", "*/pod_health.py", "*/log_recovery.py", "manifests/*", "versions.py"
            ),
            "crds/*",
            "helm/*",
        ),
    ),
    Suite(
        "failover",
        minutes=15,
        tests=(
            *_integration(
                "cluster/test_broker_fencing.py",
                "cluster/test_leaders.py",
                "cluster/test_log_levels.py",
                "cluster/test_stray_folder_rescue.py",
                "cluster/test_stray_folders.py",
                "support/test_broker_entrypoint.py",
                "support/test_broker_tools.py",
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
            *_scenarios(
                "test_chaos.py",
                "test_growing_volume.py",
                "test_lost_disk.py",
                "test_lost_machine.py",
                "test_node_died.py",
            ),
        ),
        sources=(
            *_package("*/failover*", "kafka/broker_fencing.py", "*/stray_*.py", "kafka/supervisors.py"),
            *_package("*/log_levels.py", "*/volume_growth.py"),
            "broker_image/*",
            "e2e/chaos/*",
        ),
    ),
    Suite(
        "install",
        minutes=22,
        tests=(
            *_integration("chart/", "cli/", "crds/test_new_rules.py", "demo/", "external/", "runtime/"),
            *_scenarios(
                "test_cluster.py",
                "test_dashboards.py",
                "test_outage.py",
                "test_replicas.py",
                "test_teardown.py",
                "test_tutorial.py",
                "test_unkind.py",
            ),
        ),
        sources=(
            *_package("engine/runtime/*", "handlers/*", "kube/*", "observability/*", "*doctor*", "*import*"),
            *(
                "*/cli/commands.py",
                "*/external.py",
                "*/read_only.py",
                "crds/*",
                "helm/*",
                "operator_image/*",
                "e2e/cluster/*",
            ),
            *("pyproject.toml", "requirements.lock", "setup.py", "docs/tutorial.md"),
        ),
    ),
    Suite(
        "keys",
        minutes=8,
        tests=(
            *_integration("user/", "cluster/test_certificates_reloaded.py", "cluster/test_company_pki.py"),
            *_integration("cluster/test_logins_turned_on.py"),
            *_scenarios("test_keys.py"),
        ),
        sources=(
            *_package("*/user*", "*keys*", "*certificate*", "*pki*", "*token*", "*tenant*"),
            "broker_image/logins/*",
        ),
    ),
    Suite(
        "retention",
        minutes=3,
        tests=_integration("retention/"),
        sources=_package("*retention*", "*/hold*", "*/window/*", "*erasure*", "*/topic/*", "api/*topic*"),
    ),
    Suite(
        "groups",
        minutes=4,
        tests=(*_integration("group/"), *_scenarios("test_groups.py")),
        sources=_package("*group*", "*backpressure*", "*snapshot*", "engine/runtime/*steps.py"),
    ),
    Suite(
        "archive",
        minutes=10,
        tests=(*_integration("archive/"), *_scenarios("test_archive.py", "test_disaster.py")),
        sources=(
            *_package("*archive*", "*restore*"),
            *("*/support/object_store.py", "tests/support/azurite/*", "tests/support/vault.py"),
            *("demo/*", "examples/disaster/*"),
        ),
    ),
    Suite(
        "standby",
        minutes=22,
        tests=(*_integration("standby/"), *_scenarios("test_switchover.py")),
        sources=(
            *_package("*standby*", "*handover*", "*restore*", "journal/offset_map.py", "worker/archiver/*"),
            *("*/support/region*", "*/support/played_kubelet.py", "demo/*", "examples/disaster/*"),
        ),
    ),
    Suite(
        "contracts",
        minutes=3,
        tests=(*_integration("contracts/"), *_scenarios("test_contracts.py")),
        sources=(
            *_package("*schema*", "*delivery*", "*partitioner*", "*/topic/full_scan.py"),
            *_package("kafka/schema_registry_rate_limit.py", "cli/check.py", "cli/kubectl_[dsy]*", "*/manifest_*"),
            "*/support/schema_registry.py",
        ),
    ),
    Suite(
        "browse",
        minutes=9,
        tests=(
            *_integration("browse/"),
            *_scenarios("test_browser.py", "test_laptop.py", "test_traces.py"),
        ),
        sources=(
            *_package("*browse/*", "cli/dashboard/*", "*port_forward*", "*trac*", "cli/status.py"),
            *_package("kafka/wire/*", "kafka/record*", "worker/selection/*"),
        ),
    ),
    Suite("docs", minutes=1, tests=_integration("docs/"), sources=("hack/docs_site/*", "docs/*")),
    Suite(
        "old-kafka",
        minutes=5,
        tests=_integration("old_kafka/"),
        sources=(*_package("kafka/*", "journal/*"), "tests/support/kafka.py", "tests/support/old-kafka.pom.xml"),
    ),
    Suite(
        "cert-manager",
        minutes=7,
        tests=_integration("cluster/test_cert_manager.py"),
        sources=(*_package("*/cert_manager.py", "*company*"), "tests/integration/cert_manager/*"),
    ),
)
"""``make test-<name>``."""

BY_NAME: Final = {suite.name: suite for suite in (CORE, SIMULATION, *SUITES)}

SKIPS: Final = {
    "without root": _integration(
        "cluster/test_broker_fencing.py::"
        "test_a_broker_whose_disk_is_full_is_fenced_at_once_and_comes_back_when_the_volume_has_grown",
        "cluster/test_broker_fencing.py::"
        "test_a_broker_whose_disk_becomes_read_only_is_fenced_at_once_and_comes_back_when_it_is_mounted_anew",
        "support/test_local_volumes.py",
        "support/test_supervisor_disk.py::"
        "test_a_disk_that_has_grown_and_is_still_too_full_is_reported_with_its_new_size",
        "support/test_supervisor_strays.py::test_a_container_that_waits_for_room_lets_the_operator_make_some",
        "worker/test_faults.py::test_a_disk_that_is_full_in_the_middle_and_has_room_again",
    ),
    "in a shallow clone": (
        "tests/unit/api/test_released_imports.py",
        "tests/unit/bench/test_histories_of_benchmarks.py",
        "e2e/test_releases.py",
    ),
    "on another Kubernetes than the embedded one": _scenarios(
        "test_cluster.py::test_a_limited_volume_runs_full_and_is_gone_with_its_claim",
        "test_cluster.py::test_a_pod_reaches_nothing_outside",
        "test_dashboards.py",
        "test_growing_volume.py",
        "test_lost_machine.py",
    ),
}
"""Tests that CI may skip, and where. Any other skip fails there."""


def names_test(name: str, test: str) -> bool:
    """Whether a folder, file or function is this test, or has it; ``test`` is an id of pytest's, or a file."""
    return test == name or test.startswith(name if name.endswith("/") else (f"{name}::", f"{name}["))


def suite_of(test: str) -> Suite | None:
    """The suite that names a test most closely."""
    naming = {name: suite for suite in BY_NAME.values() for name in suite.tests if names_test(name, test)}
    return naming[max(naming, key=len)] if naming else None
