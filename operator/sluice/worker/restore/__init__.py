"""The source from which a restore's workers read records, directly from the archive's catalog and bucket."""
