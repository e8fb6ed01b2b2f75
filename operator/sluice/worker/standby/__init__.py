"""The worker of a standby: a restore that continues with each new commit of the archive."""
