apiVersion: v2
name: sluice
description: A Kubernetes operator for Apache Kafka whose speciality is bounded, exactly-once, audited replay
type: application
version: 0.7.0
appVersion: 0.7.0
# The rules of the CRDs need CEL libraries that came with 1.29, and ratcheting, which came with 1.30.
kubeVersion: ">=1.30.0-0"
keywords: [kafka, operator, replay]
