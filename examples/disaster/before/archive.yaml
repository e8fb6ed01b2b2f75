# docs/guides/archive.md explains how to create the Secrets bucket and archive-root.
apiVersion: sluice.dev/v1alpha1
kind: Archive
metadata:
  name: main
  namespace: sluice-disaster
spec:
  clusterRef: {name: airport}
  topics:
    selector:
      matchLabels: {archive: "yes"}
  storage:
    url: s3://flights/airport
    endpoint: http://s3.object-store.svc:8333  # the demo's SeaweedFS; leave it out for Amazon S3
    secretName: bucket
  # Add confirmedCopy once a copy of the key is stored elsewhere. The Ready condition shows the value to use.
  encryption: {secretName: archive-root}
  keep: 400d
