"""``kubectl sluice doctor``, which collects a cluster's objects, prints the findings, and writes support bundles."""
