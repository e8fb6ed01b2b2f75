"""Arguments and help of ``kubectl sluice archive …``. Each command imports its code when it runs."""

from pathlib import Path
from typing import Annotated, NamedTuple

import typer

from sluice.cli.options import (
    Context,
    ManifestFormat,
    Namespace,
    Output,
    Seconds,
    StreamOutput,
    add_commands,
    add_group,
    reject_empty,
)
from sluice.cli.usage_errors_and_suggestions import PlainCommand, fail

ArchiveName = Annotated[str, typer.Argument(metavar="ARCHIVE", help="The Archive: NAME, or NAMESPACE/NAME.")]
RootKeyFiles = Annotated[
    list[Path] | None,
    typer.Option(
        "--root-key",
        metavar="FILE",
        help="File that contains the root key. During a rotation, repeat the flag for both keys.",
    ),
]
VaultUrl = Annotated[
    str | None,
    typer.Option(metavar="URL", help="Vault or OpenBao server that stores the root key. Set VAULT_TOKEN too."),
]
VaultMount = Annotated[str | None, typer.Option(metavar="PATH", help="Path of the transit engine. Default: transit.")]
VaultKeyPrefix = Annotated[
    str | None, typer.Option(metavar="TEXT", help="Prefix of the transit key's name (keyPrefix). Default: sluice.")
]
Endpoint = Annotated[
    str | None, typer.Option(metavar="URL", help="Storage endpoint, if it isn't the cloud provider's default.")
]
Region = Annotated[str | None, typer.Option(metavar="NAME", help="Region of an S3 bucket.")]
CaFile = Annotated[Path | None, typer.Option(metavar="FILE", help="CA certificate of the endpoint, in PEM.")]
MachineIdentity = Annotated[
    bool, typer.Option("--machine-identity", help="Use the cloud identity of this machine or pod as credentials.")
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
    group = add_group(app, "archive", "Show, verify and read archives, and replace their encryption keys.")
    add_commands(group, show, verify, rotate)
    group.command("read", cls=PlainCommand)(read)


def show(archive: ArchiveName, output: Output = None, namespace: Namespace = None, context: Context = None) -> None:
    """Show an Archive's newest restore point, its topics, its root key and any problems.

    Exits with code 1 if the Archive isn't ready, can't be read, or is damaged. Exits with code 3 if it isn't archiving
    all the topics that it should.
    """
    from sluice.cli.archive.show_and_verify import run_show

    if "://" in archive:
        fail(
            "archive show requires the name of an Archive object. To list the contents of a bucket, run: sluice"
            " archive read URL",
            2,
        )
    raise typer.Exit(run_show(archive, output.value if output else None, namespace, context))


def verify(
    archive: Annotated[
        str, typer.Argument(metavar="ARCHIVE", help="The Archive (NAME or NAMESPACE/NAME), or the URL of its bucket.")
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
    """Decrypt and check every object in an archive.

    With the name of an Archive, the check runs in a Kubernetes Job. With a bucket URL, it runs on this machine, and
    --timeout doesn't apply.

    Exits with code 0 if the archive is intact, 1 if it is damaged or can't be checked, and 3 if the Job is still
    running after --timeout.
    """
    flags = BucketFlags(
        root_key=root_key,
        vault=vault,
        vault_mount=vault_mount,
        vault_key_prefix=vault_key_prefix,
        endpoint=endpoint,
        region=region,
        ca_file=ca_file,
        machine_identity=machine_identity,
    )
    if "://" in archive:
        from sluice.cli.archive.bucket import run_on_bucket, verify_bucket

        raise typer.Exit(run_on_bucket(archive, flags, lambda found: verify_bucket(found, output and output.value)))
    if given := [name.replace("_", "-") for name, value in flags._asdict().items() if value]:
        fail(
            f"--{given[0]} can only be used with a bucket URL such as s3://bucket/prefix, but {archive} is the name of"
            " an Archive. Remove the flag",
            2,
        )
    from sluice.cli.archive.show_and_verify import run_verify

    raise typer.Exit(run_verify(archive, output.value if output else None, timeout, namespace, context))


def rotate(
    archive: ArchiveName,
    new_key_file: Annotated[
        Path | None,
        typer.Option(metavar="FILE", help="File in which to save your copy of the new root key. Not used with Vault."),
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
    """Replace an Archive's root key, or encryption keys that have leaked.

    Exits with code 0 if the keys have been replaced, 1 if the request is refused, and 3 if you have more steps to do
    or Sluice is still working on the request.
    """
    from sluice.cli.archive.rotation import run_rotate

    if new_key_file is not None and leaked is not None:
        fail(
            "--leaked doesn't change the root key, so it can't be combined with --new-key-file. To do both, run the"
            " command twice",
            2,
        )
    raise typer.Exit(
        run_rotate(archive, new_key_file and new_key_file.expanduser(), leaked, timeout, namespace, context)
    )


def read(
    url: Annotated[str, typer.Argument(metavar="URL", help="The bucket and prefix, such as s3://bucket/prefix.")],
    *,
    topic: Annotated[
        str | None,
        typer.Option(
            metavar="NAME", callback=reject_empty, help="Print the records of the topic with this name or id."
        ),
    ] = None,
    partition: Annotated[
        list[int] | None, typer.Option(min=0, metavar="NUMBER", help="Read only this partition. May be repeated.")
    ] = None,
    start: Annotated[
        str,
        typer.Option(
            "--from",
            metavar="BOUND",
            callback=reject_empty,
            help="Start of the range: an offset, PARTITION:OFFSET, a time (2027-01-31T12:00:00Z) or an age (6h).",
        ),
    ] = "Earliest",
    end: Annotated[
        str,
        typer.Option(
            "--to",
            metavar="BOUND",
            callback=reject_empty,
            help="End of the range (exclusive), in the same formats as --from.",
        ),
    ] = "Latest",
    points: Annotated[bool, typer.Option("--points", help="List the restore points.")] = False,
    as_json: Annotated[bool, typer.Option("--json", help="Print each entry as a line of JSON.")] = False,
    output: StreamOutput = None,
    allow_missing: Annotated[
        list[str] | None,
        typer.Option(
            metavar="OBJECT",
            help="Read without this missing or damaged part, as an error message suggests. May be repeated.",
        ),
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
    """Print an archive's topics, restore points or records, without using Kubernetes or Kafka.

    The bucket's credentials are read from the cloud provider's usual environment variables, such as AWS_ACCESS_KEY_ID
    and AWS_SECRET_ACCESS_KEY.

    Exits with code 3 if a part of the range is missing from the archive, or if an object was skipped. The details are
    printed to standard error.
    """
    from sluice.cli.archive.bucket import run_on_bucket
    from sluice.cli.archive.reading import choose_reading

    flags = BucketFlags(
        root_key=root_key,
        vault=vault,
        vault_mount=vault_mount,
        vault_key_prefix=vault_key_prefix,
        endpoint=endpoint,
        region=region,
        ca_file=ca_file,
        machine_identity=machine_identity,
    )
    if as_json and output is ManifestFormat.YAML:
        raise typer.BadParameter("set either --json or -o yaml")
    form = "json" if as_json else output.value if output else None
    reading = choose_reading(topic, partition or [], start, end, points=points, output=form)
    raise typer.Exit(run_on_bucket(url, flags, reading, allow_missing or ()))
