"""Migration, translation and selection of Avro values in three versions."""
