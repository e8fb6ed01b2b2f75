"""How long the commands of ``kubectl sluice`` take, compared with an earlier release and with their floors."""
