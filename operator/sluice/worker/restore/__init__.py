"""The source of a restore's workers, which read the archive's catalog and bucket themselves."""
