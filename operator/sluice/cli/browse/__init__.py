"""The commands that list, read, search and produce records and topics. `sluice.browse` reads, and these print."""
