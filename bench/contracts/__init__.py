"""The benchmark of replays that migrate, translate and select Avro values with three schema versions."""
