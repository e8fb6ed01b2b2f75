"""The state that Sluice stores in Kafka, such as the replay ledger, the audit log and the positions of replays."""
