"""A short run of the benchmark's faults, with its own broker that can be frozen and is reached through a relay."""

from pathlib import Path

from bench.archive.faults import ArchiveFault, run_faults
from harness.servers.object_store import S3Server


def test_records_and_groups_are_restored_exactly_after_each_kind_of_fault_in_archiving_and_restoring(
    s3: S3Server, tmp_path: Path
) -> None:
    mix = dict.fromkeys(set(ArchiveFault) - {ArchiveFault.BROKER_KILLED}, 1)
    result = run_faults(tmp_path, s3, 1, dict(sorted(mix.items())))
    assert result.violations == []
    assert result.while_archiving == result.while_restoring == mix
    assert result.compared["records"] > 0
