"""The benchmark of how long ``kubectl sluice`` commands take, compared with an earlier release and a lower bound."""
