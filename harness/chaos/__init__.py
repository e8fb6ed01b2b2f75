"""Random faults while clients write, read and replay, and the check of the clients' histories afterwards."""
