"""The help of ``replay create``, which has too many flags for a single list."""

from sluice.cli.option_groups import CommandWithOptionGroups


class ReplayCreateCommand(CommandWithOptionGroups):
    """The command ``replay create``, with its flags grouped by what they decide."""

    option_groups = (
        (
            "Options for the source and the target",
            ("--cluster", "--source", "--target", "--topic", "--target-cluster", "--by-key", "--archive", "--topic-id"),
        ),
        ("Options for the range", ("--from", "--to", "--partition", "--read-to-end", "--skip-expired")),
        (
            "Options for selecting records",
            (
                "--key",
                "--key-prefix",
                "--key-regex",
                "--key-share",
                "--header",
                "--text",
                "--hex",
                "--where",
                "--on-error",
                "--exclude-replayed",
                "--latest-per-key",
            ),
        ),
        (
            "Options for order and duplicates in the target",
            ("--accept-reordering", "--skip-superseded", "--skip-present", "--provenance", "--allow-repeats-in"),
        ),
        ("Options for schemas and validation", ("--schema", "--migration", "--on-invalid", "--samples")),
        ("Options for speed", ("--parallelism", "--records-per-second", "--bytes-per-second")),
        ("Options for moving a consumer group (Rewind)", ("--rewind", "--only-back", "--only-forward", "--wait")),
        (
            "Options for sending dead letters back (Redrive)",
            ("--dead-letters-of", "--redrive", "--skip-unroutable", "--max-replays"),
        ),
        (
            "Options for previewing, confirming and repeating",
            ("--dry-run", "--output", "--accept", "--yes", "--run-id"),
        ),
    )
