# Generated from operator/sluice/api by `python -m sluice.api.generate`; do not edit.
{{- if .Values.crds.install }}
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: consumergroups.sluice.dev
  annotations:
    argocd.argoproj.io/sync-options: Prune=false
    helm.sh/resource-policy: keep
spec:
  group: sluice.dev
  names:
    kind: ConsumerGroup
    listKind: ConsumerGroupList
    plural: consumergroups
    singular: consumergroup
    shortNames:
    - scg
    categories:
    - sluice
  scope: Namespaced
  versions:
  - name: v1alpha1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        type: object
        description: A group's start position and lag objective; clients create the group itself.
        required:
        - spec
        properties:
          apiVersion:
            type: string
            description: Version of the schema of this object.
          kind:
            type: string
            description: Kind of this object.
          metadata:
            type: object
          spec:
            description: Settings that Sluice manages for a consumer group.
            properties:
              clusterRef:
                description: The cluster that the group consumes from.
                properties:
                  name:
                    description: Name of the MessagingCluster.
                    maxLength: 253
                    minLength: 1
                    type: string
                  namespace:
                    maxLength: 63
                    minLength: 1
                    type: string
                    description: Namespace of the MessagingCluster, if it isn't the object's own. The cluster must allow the
                      object's namespace in `spec.allowedNamespaces`.
                required:
                - name
                type: object
              groupId:
                maxLength: 1000
                minLength: 1
                type: string
                description: 'Group id. Default: the object''s name.'
              topics:
                description: Names in Kafka of the topics that the group consumes.
                items:
                  maxLength: 249
                  minLength: 1
                  type: string
                  x-kubernetes-validations:
                  - rule: self.matches('^(\\.{0,2}[a-zA-Z0-9_-]|\\.{3})[a-zA-Z0-9._-]*$')
                    message: 'the name of a topic isn''t a name that Kafka allows: use only letters, digits and the characters
                      "." "_" "-", and neither "." nor ".." alone'
                maxItems: 1000
                minItems: 1
                type: array
                x-kubernetes-list-type: set
              startPosition:
                description: Position that Sluice commits in each partition without a committed offset, while the group has
                  no members. So no client's `auto.offset.reset` decides. It applies again where committed offsets have expired.
                  Partitions that are added to a topic later always start at their first record.
                properties:
                  from:
                    description: Earliest, Latest, Time or Client. With `Client`, no offset is committed, and the members'
                      `auto.offset.reset` decides.
                    enum:
                    - Earliest
                    - Latest
                    - Time
                    - Client
                    type: string
                    default: Earliest
                  time:
                    format: date-time
                    type: string
                    description: 'With `from: Time`: the first record at or after this time.'
                type: object
                x-kubernetes-validations:
                - message: 'time is needed with from: Time, and not allowed otherwise'
                  rule: (self.from == 'Time') == has(self.time)
                default:
                  from: Earliest
              lagObjective:
                description: How far behind the group may be.
                properties:
                  maxRecords:
                    minimum: 0
                    type: integer
                    description: Records between the committed offsets and the ends of all partitions.
                    format: int64
                  maxSeconds:
                    minimum: 0
                    type: integer
                    description: Age of the oldest record not yet consumed, in seconds, in the worst partition.
                    format: int64
                type: object
            required:
            - clusterRef
            - topics
            type: object
            x-kubernetes-validations:
            - message: 'clusterRef can''t be changed: create another ConsumerGroup'
              rule: self.clusterRef == oldSelf.clusterRef
            - message: 'groupId can''t be changed: create another ConsumerGroup'
              rule: has(self.groupId) == has(oldSelf.groupId) && (!has(self.groupId) || self.groupId == oldSelf.groupId)
          status:
            description: Observed state of the group, without its ever-changing numbers (those are metrics).
            properties:
              observedGeneration:
                type: integer
                description: Generation of the spec that this status belongs to.
                format: int64
              conditions:
                description: Conditions, one of each type.
                items:
                  description: A condition in the shape of `metav1.Condition`.
                  properties:
                    type:
                      description: What the condition is about.
                      type: string
                    status:
                      description: Whether the condition holds.
                      enum:
                      - 'True'
                      - 'False'
                      - Unknown
                      type: string
                    reason:
                      description: Reason, as one word from a fixed set.
                      type: string
                    message:
                      default: ''
                      description: What happened, why, and what to do.
                      type: string
                    observedGeneration:
                      type: integer
                      description: Generation of the spec that this condition belongs to.
                      format: int64
                    lastTransitionTime:
                      description: When `status` last changed.
                      type: string
                  required:
                  - type
                  - status
                  - reason
                  - lastTransitionTime
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              groupId:
                type: string
                description: Group id in Kafka.
              clusterId:
                type: string
                description: Cluster id of the Kafka that has the group.
              topicIds:
                additionalProperties:
                  type: string
                description: Topics in which the group has started, with their Kafka ids. A topic that was created again has
                  another id, and the group consumes it from its first record.
                type: object
              partitions:
                additionalProperties:
                  type: integer
                  format: int64
                description: Number of partitions in which the group has started, by topic. The group consumes partitions
                  that are added later from their first record on.
                type: object
            type: object
    subresources:
      status: {}
    additionalPrinterColumns:
    - name: Cluster
      type: string
      jsonPath: .spec.clusterRef.name
    - name: Lag
      type: string
      jsonPath: .status.conditions[?(@.type=="LagWithinObjective")].reason
      description: Whether the lag is within its objective
    - name: Group
      type: string
      jsonPath: .status.groupId
      priority: 1
    - name: Ready
      type: string
      jsonPath: .status.conditions[?(@.type=="Ready")].status
    - name: Reason
      type: string
      jsonPath: .status.conditions[?(@.type=="Ready")].reason
    - name: Message
      type: string
      jsonPath: .status.conditions[?(@.type=="Ready")].message
      priority: 1
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
{{- end }}
