"""Avro, JSON Schema and Protobuf: compile schemas, compare their versions, and read and write their values."""
