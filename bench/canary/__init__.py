"""The benchmark of canaries that are judged by their clients, and of failover from a sick leader."""
