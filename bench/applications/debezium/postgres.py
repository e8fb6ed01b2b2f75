"""A PostgreSQL server on loopback, with logical replication."""

import os
import pwd
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from harness.builds.cache import ROOT
from harness.processes.lifecycle import Process, free_port
from harness.waiting import wait_until

HOST: Final = "127.0.0.1"
USER: Final = "bench"


@dataclass(frozen=True)
class Postgres:
    """A running server. ``programs`` is the directory with its programs."""

    programs: Path
    port: int

    def make_environment(self, database: str) -> dict[str, str]:
        """The environment in which PostgreSQL's clients use this database, whatever the caller's own PG* settings."""
        others = {name: value for name, value in os.environ.items() if not name.startswith("PG")}
        return others | {"PGHOST": HOST, "PGPORT": str(self.port), "PGUSER": USER, "PGDATABASE": database}

    def query(self, database: str, statements: str) -> list[list[str]]:
        """Run SQL with ``psql``, and return the rows. Raises RuntimeError if it fails."""
        command = [str(self.programs / "psql"), "-XAtq", "-c", statements]
        done = subprocess.run(command, env=self.make_environment(database), capture_output=True, text=True)
        if done.returncode != 0:
            raise RuntimeError(f"`{statements}` failed: {done.stderr}")
        return [line.split("|") for line in done.stdout.splitlines()]


@contextmanager
def run_postgres(log: Path) -> Iterator[Postgres]:
    """Start an empty server, after installing PostgreSQL if it is missing."""
    subprocess.run([ROOT / "hack" / "setup.sh", "postgresql"], check=True)
    postgres = Postgres(_find_programs(), free_port())
    # Not in the round's directory, which the server's user may not be allowed to enter.
    with tempfile.TemporaryDirectory(prefix="sluice-postgres-") as data:
        as_owner = _give_away_if_root(data)
        initdb = [*as_owner, str(postgres.programs / "initdb"), "-D", data, "-U", USER]
        initdb += ["--auth=trust", "--no-sync", "--locale=C", "--encoding=UTF8"]
        initializing = Process(initdb, log)
        if initializing.wait() != 0:
            raise RuntimeError(f"initdb failed:\n{initializing.tail()}")
        command = [*as_owner, str(postgres.programs / "postgres"), "-D", data, "-h", HOST, "-p", str(postgres.port)]
        command += ["-c", "unix_socket_directories=", "-c", "wal_level=logical", "-c", "fsync=off"]
        server = Process(command, log)
        try:
            wait_until(lambda: _is_ready(postgres, server), "PostgreSQL accepts connections", every=0.2)
            yield postgres
        finally:
            server.stop()


def _find_programs() -> Path:
    if (on_path := shutil.which("initdb")) is not None:
        return Path(on_path).resolve().parent
    return max(Path("/usr/lib/postgresql").glob("*/bin/initdb")).parent


def _give_away_if_root(data: str) -> list[str]:
    """Give the directory to ``nobody``, since PostgreSQL doesn't run as root. Returns the prefix for its commands."""
    if os.geteuid() != 0:
        return []
    nobody = pwd.getpwnam("nobody")
    os.chown(data, nobody.pw_uid, nobody.pw_gid)
    return ["setpriv", f"--reuid={nobody.pw_uid}", f"--regid={nobody.pw_gid}", "--clear-groups"]


def _is_ready(postgres: Postgres, server: Process) -> bool:
    if not server.running:
        raise RuntimeError(f"PostgreSQL ended with exit code {server.exit_code}:\n{server.tail()}")
    command = [str(postgres.programs / "pg_isready"), "-q"]
    return subprocess.run(command, env=postgres.make_environment("postgres"), check=False).returncode == 0
