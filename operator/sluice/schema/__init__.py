"""Compiles and compares Avro, JSON Schema and Protobuf schemas, and reads and writes values in these formats."""
