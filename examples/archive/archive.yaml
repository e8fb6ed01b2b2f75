# Archives all topics. docs/guides/archive.md explains how to create the two Secrets.
apiVersion: sluice.dev/v1alpha1
kind: Archive
metadata:
  name: main
  namespace: sluice-demo
spec:
  clusterRef: {name: demo}
  topics: {all: true}
  storage: {url: "s3://acme-kafka/main", region: eu-central-1, secretName: bucket}
  # Add confirmedCopy once a copy of the key is stored elsewhere. The Ready condition shows the value to use.
  encryption: {secretName: archive-root}
  keep: 400d
  verify: {schedule: "0 3 * * 0"}
