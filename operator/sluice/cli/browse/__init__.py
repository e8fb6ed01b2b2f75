"""Commands that look at a Kafka: `sluice.browse` reads, and these print."""
