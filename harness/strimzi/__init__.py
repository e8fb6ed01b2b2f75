"""A stand-in for Strimzi's operators, and the cluster that it runs, for the tests of moving from Strimzi."""
