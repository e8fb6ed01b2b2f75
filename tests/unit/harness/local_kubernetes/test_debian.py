"""Which of a distribution's packages are taken in the place of what would be built."""

import pytest

from harness.local_kubernetes.embedded import debian

POLICY = "prometheus:\n  Installed: (none)\n  Candidate: {}\n  Version table:\n     2.55.0-1 500\n"


@pytest.mark.parametrize(
    ("candidate", "taken"),
    [("2.42.0+ds-5+deb12u1", True), ("1:2.45.3+ds-2ubuntu0.3", True), ("2.33.5+ds1-2", False), ("(none)", False)],
)
def test_a_package_is_taken_if_it_is_new_enough(candidate: str, taken: bool, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(debian, "_run", lambda _: POLICY.format(candidate))
    assert debian.offered("prometheus", oldest=(2, 42)) == (candidate if taken else None)


def test_where_there_is_no_apt_there_is_no_package(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PATH", "/nowhere")
    assert debian.offered("prometheus", oldest=(2, 42)) is None
