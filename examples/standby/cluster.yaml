# A standby. Apply this directory in the second region, as docs/guides/standby.md describes.
apiVersion: sluice.dev/v1alpha1
kind: MessagingCluster
metadata:
  name: demo
  namespace: kafka
spec:
  nodePools:
    - name: nodes
      roles: [controller, broker]
      replicas: 3
      storage: {size: 100Gi}
  restoreFrom:
    archive: {name: main}
    follow: true
