"""The hosted workflows take their compilers from one action, which installs the versions that the setup demands."""

import re

import pytest
import yaml

from harness.manual.docs import ROOT

PREPARE = "./.github/actions/prepare"
SETUP = (ROOT / "hack" / "setup.sh").read_text()
JOBS = {
    f"{file.stem}.{name}": job["steps"]
    for file in sorted((ROOT / ".github" / "workflows").glob("*.yaml"))
    for name, job in yaml.safe_load(file.read_text())["jobs"].items()
    if "steps" in job
}
PREPARE_STEPS = yaml.safe_load((ROOT / PREPARE / "action.yaml").read_text())["runs"]["steps"]
PYTHON = {"python-version-file": ".python-version"}


def list_installers(steps):
    """The settings of each `actions/setup-…` step, by the tool that it installs."""
    found = ((re.match(r"actions/setup-(\w+)@", step.get("uses", "")), step) for step in steps)
    return {match[1]: step.get("with") for match, step in found if match}


def as_numbers(version):
    return tuple(map(int, version.split(".")))


def read_go_version(file):
    return as_numbers(re.search(r"^go (\S+)", file.read_text(), re.MULTILINE)[1])


def find_demand(tool):
    return as_numbers(re.search(rf'lacks_tool "{tool} ([\d.]+) or newer', SETUP)[1])


@pytest.mark.parametrize("job", JOBS)
def test_a_job_chooses_no_version_of_its_own(job):
    assert list_installers(JOBS[job]) in ({}, {"python": PYTHON})


@pytest.mark.parametrize("job", JOBS)
def test_a_job_installs_the_tools_before_it_runs_the_projects_code(job):
    has_python = has_compilers = False
    for step in JOBS[job]:
        has_compilers |= step.get("uses") == PREPARE
        has_python |= has_compilers or "python" in list_installers([step])
        command = step.get("run", "")
        if re.search(r"(^|\()make (lock|suites)\b", command):
            assert has_python
        elif re.search(r"^make |hack/setup\.sh|^go |-m hack\.", command, re.MULTILINE):
            assert has_compilers


def test_the_action_installs_the_projects_python():
    assert list_installers(PREPARE_STEPS)["python"] == PYTHON


@pytest.mark.parametrize(("installer", "tool"), [("java", "Java"), ("node", "Node.js")])
def test_the_action_installs_the_java_and_node_that_the_setup_demands(installer, tool):
    installed = list_installers(PREPARE_STEPS)[installer][f"{installer}-version"]

    assert as_numbers(installed) >= find_demand(tool)


def test_the_action_installs_the_maven_that_the_setup_demands():
    commands = "\n".join(step.get("run", "") for step in PREPARE_STEPS)

    [installed] = set(re.findall(r"apache-maven[:-](\d+\.\d+\.\d+)", commands))

    assert as_numbers(installed) >= find_demand("Maven")


def test_the_action_installs_a_go_that_builds_every_module():
    modules = [file for folder in ("broker_image", "harness", "tests") for file in (ROOT / folder).rglob("go.mod")]

    installed = read_go_version(ROOT / list_installers(PREPARE_STEPS)["go"]["go-version-file"])

    assert installed == max(map(read_go_version, modules))


def test_a_release_restores_nothing_that_another_run_has_built():
    steps = [step for job, steps in JOBS.items() if job.startswith("release.") for step in steps]

    assert [step["with"] for step in steps if step.get("uses") == PREPARE] == [{"cache": "false"}] * 2
