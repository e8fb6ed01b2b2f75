# Three controllers and six brokers, spread evenly over three zones. Replace the zones with those that
# `kubectl get nodes -L topology.kubernetes.io/zone` shows.
apiVersion: sluice.dev/v1alpha1
kind: MessagingCluster
metadata:
  name: main
spec:
  version: 4.4.0
  deletionProtection: true  # Kubernetes refuses to delete this object, and not only its namespace
  nodePools:
    - name: controllers
      roles: [controller]
      replicas: 3
      zones: [zone-a, zone-b, zone-c]
      storage:
        size: 20Gi
      jvm:
        heap: 1g
      resources:
        requests: {cpu: 500m, memory: 2Gi}
        limits: {memory: 2Gi}
    - name: brokers
      roles: [broker]
      replicas: 6
      zones: [zone-a, zone-b, zone-c]
      storage:
        size: 500Gi
      jvm:
        heap: 6g
      resources:
        requests: {cpu: "2", memory: 16Gi}
        limits: {memory: 16Gi}
  config:
    log.retention.hours: "168"
  failover:
    sickLeader: Restart  # restores writes, but loses the acks=1 records that only the sick broker has
  listeners:
    - name: tls
      port: 9093
    - name: public
      port: 9095
      type: LoadBalancer
      authentication: SCRAM-SHA-512
  template:
    tolerations:
      - key: dedicated
        operator: Equal
        value: kafka
        effect: NoSchedule
  # A replay waits until somebody else than the one who asked for it has approved its plan.
  replayPolicy:
    approvals: 1
  # Objects in these namespaces may refer to this cluster.
  allowedNamespaces:
    - payments
    - orders
  # Their topics, groups and users must have names that begin with these prefixes.
  tenants:
    - {namespace: payments, prefixes: [payments.]}
    - {namespace: orders, prefixes: [orders.]}
