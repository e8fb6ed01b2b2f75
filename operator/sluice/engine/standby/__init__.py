"""The steps of a standby: a MessagingCluster with ``spec.restoreFrom.follow``."""
