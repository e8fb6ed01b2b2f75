"""Arguments and help of ``kubectl sluice archive …``. Each command imports its code when it runs."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated, NamedTuple

import typer

from sluice.cli.kubectl_flags import PlainCommand, fail
from sluice.cli.options import (
    Context,
    ManifestFormat,
    Namespace,
    Output,
    Seconds,
    StreamOutput,
    add_commands,
    add_group,
)

ArchiveName = Annotated[str, typer.Argument(metavar="ARCHIVE", help="The Archive: NAME, or NAMESPACE/NAME.")]
RootKeyFiles = Annotated[
    list[Path] | None,
    typer.Option("--root-key", metavar="FILE", help="File with the root key. During a rotation, give both."),
]
VaultUrl = Annotated[
    str | None, typer.Option(metavar="URL", help="Vault or OpenBao with the root key. The token is VAULT_TOKEN.")
]
VaultMount = Annotated[str | None, typer.Option(metavar="PATH", help="Path of the transit engine. Default: transit.")]
VaultKeyPrefix = Annotated[str | None, typer.Option(metavar="TEXT", help="The Archive's keyPrefix. Default: sluice.")]
Endpoint = Annotated[str | None, typer.Option(metavar="URL", help="The bucket's server, if it isn't the cloud's own.")]
Region = Annotated[str | None, typer.Option(metavar="NAME", help="Region of an S3 bucket.")]
CaFile = Annotated[Path | None, typer.Option(metavar="FILE", help="CA certificate of the endpoint, in PEM.")]
MachineIdentity = Annotated[
    bool, typer.Option("--machine-identity", help="Ask the cloud for this machine's or pod's credentials.")
]


class BucketFlags(NamedTuple):
    """The flags that open an archive without Kubernetes."""

    root_key: list[Path] | None
    vault: str | None
    vault_mount: str | None
    vault_key_prefix: str | None
    endpoint: str | None
    region: str | None
    ca_file: Path | None
    machine_identity: bool


def register(app: typer.Typer) -> None:
    """Add the group ``archive``."""
    group = add_group(app, "archive", "Show, verify and read archives, and replace their keys.")
    add_commands(group, show, verify, rotate)
    group.command("read", cls=PlainCommand)(read)


def show(archive: ArchiveName, output: Output = None, namespace: Namespace = None, context: Context = None) -> None:
    """Show an Archive's newest restore point, its keys, and what it lacks.

    Exit code 1 if it isn't ready, can't be read, or is damaged. Exit code 3 if it lacks topics that it should have.
    """
    from sluice.cli.archive.control import run_show

    if "://" in archive:
        fail("show takes the name of an Archive. To list what a bucket has, use: sluice archive read URL", 2)
    raise typer.Exit(run_show(archive, output.value if output else None, namespace, context))


def verify(
    archive: Annotated[
        str, typer.Argument(metavar="ARCHIVE", help="The Archive: NAME or NAMESPACE/NAME. Or the URL of its bucket.")
    ],
    *,
    output: Output = None,
    timeout: Seconds = 3600,
    root_key: RootKeyFiles = None,
    vault: VaultUrl = None,
    vault_mount: VaultMount = None,
    vault_key_prefix: VaultKeyPrefix = None,
    endpoint: Endpoint = None,
    region: Region = None,
    ca_file: CaFile = None,
    machine_identity: MachineIdentity = False,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Decrypt and check everything in an archive: in a Job, or with a URL on this machine.

    Exit code 0 if it is sound, 1 if it is damaged or can't be checked, and 3 if the Job goes on after --timeout.
    With a URL, it takes as long as it needs.
    """
    flags = BucketFlags(root_key, vault, vault_mount, vault_key_prefix, endpoint, region, ca_file, machine_identity)
    if "://" in archive:
        from sluice.cli.archive.bucket import run_on_bucket, verify_bucket

        raise typer.Exit(run_on_bucket(archive, flags, lambda found: verify_bucket(found, output and output.value)))
    if given := [name.replace("_", "-") for name, value in flags._asdict().items() if value]:
        fail(f"--{given[0]} is for a URL such as s3://bucket/prefix, and {archive} names an Archive: leave it out", 2)
    from sluice.cli.archive.control import run_verify

    raise typer.Exit(run_verify(archive, output.value if output else None, timeout, namespace, context))


def rotate(
    archive: ArchiveName,
    new_key_file: Annotated[
        Path | None,
        typer.Option(metavar="FILE", help="For a root key in a Secret: the file to create for your copy of the key."),
    ] = None,
    leaked: Annotated[
        str | None,
        typer.Option(
            metavar="KEYS",
            help='Replace leaked keys instead of the root key: "topic NAME [FIRST-DAY [LAST-DAY]]", '
            '"replay NAMESPACE/NAME", or "index".',
        ),
    ] = None,
    timeout: Seconds = 120,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Replace an Archive's root key, or keys that have leaked.

    Exit code 0 if that is done, 1 if it is refused, and 3 if it waits for you or for Sluice.
    """
    from sluice.cli.archive.rotation import run_rotate

    if new_key_file is not None and leaked is not None:
        fail("--leaked doesn't change the root key, so it needs no --new-key-file: run one after the other", 2)
    raise typer.Exit(
        run_rotate(archive, new_key_file and new_key_file.expanduser(), leaked, timeout, namespace, context)
    )


def read(
    url: Annotated[str, typer.Argument(metavar="URL", help="The bucket and prefix, such as s3://bucket/prefix.")],
    *,
    topic: Annotated[str | None, typer.Option(metavar="NAME", help="Print this topic's records. Or its id.")] = None,
    partition: Annotated[
        list[int] | None, typer.Option(min=0, metavar="NUMBER", help="Only this partition. May be repeated.")
    ] = None,
    start: Annotated[
        str, typer.Option("--from", metavar="BOUND", help="An offset, a time (2027-01-31T12:00:00Z) or an age (6h).")
    ] = "Earliest",
    end: Annotated[str, typer.Option("--to", metavar="BOUND", help="As --from, and not included.")] = "Latest",
    points: Annotated[bool, typer.Option("--points", help="List the restore points.")] = False,
    as_json: Annotated[bool, typer.Option("--json", help="Print each entry as a line of JSON.")] = False,
    output: StreamOutput = None,
    allow_missing: Annotated[
        list[str] | None,
        typer.Option(metavar="OBJECT", help="Read without this object, if it doesn't decrypt. May be repeated."),
    ] = None,
    root_key: RootKeyFiles = None,
    vault: VaultUrl = None,
    vault_mount: VaultMount = None,
    vault_key_prefix: VaultKeyPrefix = None,
    endpoint: Endpoint = None,
    region: Region = None,
    ca_file: CaFile = None,
    machine_identity: MachineIdentity = False,
) -> None:
    """Print an archive's topics, restore points or records, without Kubernetes and Kafka.

    Credentials come from the cloud's usual variables, such as AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
    Exit code 3 if the archive lacks a part of the range, or an object was left out; standard error says which.
    """
    from sluice.cli.archive.bucket import run_on_bucket
    from sluice.cli.archive.reading import choose_reading

    flags = BucketFlags(root_key, vault, vault_mount, vault_key_prefix, endpoint, region, ca_file, machine_identity)
    if as_json and output is ManifestFormat.YAML:
        raise typer.BadParameter("set either --json or -o yaml")
    form = "json" if as_json else output.value if output else None
    reading = choose_reading(topic, partition or [], start, end, points=points, output=form)
    raise typer.Exit(run_on_bucket(url, flags, reading, allow_missing or ()))
