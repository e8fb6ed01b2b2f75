# Kafka clusters that accept tokens: docs/guides/external-cluster.md#authenticate-with-tokens
apiVersion: v1
kind: Secret
metadata:
  name: company-kafka-client
stringData:
  clientId: sluice
  clientSecret: change-me
---
apiVersion: sluice.dev/v1alpha1
kind: MessagingCluster
metadata:
  name: company
spec:
  external:
    bootstrapServers:
      - kafka-0.example.com:9094
    tls: {}
    authentication:
      type: OAUTHBEARER
      secretName: company-kafka-client
      # Without clientCredentials, the Secret has a key "token" that you keep valid.
      clientCredentials:
        tokenUrl: https://login.example.com/realms/apps/protocol/openid-connect/token
        scope: kafka
---
# Uses the operator's IAM role. The chart's value cloudIdentity.namespaces has to list this namespace.
apiVersion: sluice.dev/v1alpha1
kind: MessagingCluster
metadata:
  name: msk
spec:
  external:
    bootstrapServers:
      - b-1.shop.abc123.c2.kafka.eu-central-1.amazonaws.com:9098
    tls: {}
    authentication:
      type: AWS_MSK_IAM
