"""The benchmark of how long ``kubectl sluice`` commands take, compared with the previous release and a lower bound."""
