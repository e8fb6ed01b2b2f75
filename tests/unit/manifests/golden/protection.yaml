apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  labels:
    app.kubernetes.io/instance: demo
    app.kubernetes.io/managed-by: sluice
    app.kubernetes.io/name: kafka
    sluice.dev/cluster: demo
  name: demo-nodes
  namespace: here
  ownerReferences:
    - apiVersion: sluice.dev/v1alpha1
      kind: MessagingCluster
      name: demo
      uid: u-1
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: kafka
      sluice.dev/cluster: demo
  unhealthyPodEvictionPolicy: IfHealthyBudget
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  labels:
    app.kubernetes.io/instance: demo
    app.kubernetes.io/managed-by: sluice
    app.kubernetes.io/name: kafka
    sluice.dev/cluster: demo
  name: demo-nodes
  namespace: here
  ownerReferences:
    - apiVersion: sluice.dev/v1alpha1
      kind: MessagingCluster
      name: demo
      uid: u-1
spec:
  ingress:
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: kafka
              sluice.dev/cluster: demo
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: sluice-system
          podSelector:
            matchLabels:
              app.kubernetes.io/name: sluice
      ports:
        - port: 9090
          protocol: TCP
        - port: 9091
          protocol: TCP
        - port: 9089
          protocol: TCP
    - ports:
        - port: 9093
          protocol: TCP
        - port: 9094
          protocol: TCP
        - port: 9095
          protocol: TCP
    - from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: sluice-system
          podSelector:
            matchLabels:
              app.kubernetes.io/name: sluice
      ports:
        - port: 9404
          protocol: TCP
  podSelector:
    matchLabels:
      app.kubernetes.io/name: kafka
      sluice.dev/cluster: demo
  policyTypes:
    - Ingress
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  labels:
    app.kubernetes.io/instance: demo
    app.kubernetes.io/managed-by: sluice
    app.kubernetes.io/name: kafka
    sluice.dev/cluster: demo
  name: demo-nodes
  namespace: here
  ownerReferences:
    - apiVersion: sluice.dev/v1alpha1
      kind: MessagingCluster
      name: demo
      uid: u-1
spec:
  ingress:
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: kafka
              sluice.dev/cluster: demo
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: sluice-system
          podSelector:
            matchLabels:
              app.kubernetes.io/name: sluice
      ports:
        - port: 9090
          protocol: TCP
        - port: 9091
          protocol: TCP
        - port: 9089
          protocol: TCP
    - from:
        - podSelector:
            matchLabels:
              app: shop
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: kafka
              sluice.dev/cluster: demo
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: sluice-system
          podSelector:
            matchLabels:
              app.kubernetes.io/name: sluice
        - podSelector:
            matchExpressions:
              - key: sluice.dev/archive
                operator: Exists
        - podSelector:
            matchExpressions:
              - key: sluice.dev/messagingcluster
                operator: Exists
        - namespaceSelector:
            matchExpressions:
              - key: kubernetes.io/metadata.name
                operator: In
                values:
                  - here
                  - team
          podSelector:
            matchExpressions:
              - key: sluice.dev/replayjob
                operator: Exists
      ports:
        - port: 9093
          protocol: TCP
        - port: 9094
          protocol: TCP
        - port: 9095
          protocol: TCP
    - from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: sluice-system
          podSelector:
            matchLabels:
              app.kubernetes.io/name: sluice
      ports:
        - port: 9404
          protocol: TCP
  podSelector:
    matchLabels:
      app.kubernetes.io/name: kafka
      sluice.dev/cluster: demo
  policyTypes:
    - Ingress
