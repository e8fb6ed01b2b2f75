"""The cache of downloads and builds, Kafka's patched jars, and the tools that build container images."""
