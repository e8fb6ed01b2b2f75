# Generated from operator/sluice/api by `python -m sluice.api.generate`; do not edit.
{{- if .Values.crds.install }}
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: erasures.sluice.dev
  annotations:
    argocd.argoproj.io/sync-options: Prune=false
    helm.sh/resource-policy: keep
spec:
  group: sluice.dev
  names:
    kind: Erasure
    listKind: ErasureList
    plural: erasures
    singular: erasure
    shortNames:
    - ser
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
        description: Removes all records of one key from a topic, and proves that they are gone.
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
            description: The key to erase, and its topic.
            properties:
              clusterRef:
                description: The cluster that has the topic.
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
              topic:
                description: Name of the topic in Kafka. If the Erasure isn't in the cluster's namespace, the Topic object
                  must be in the same namespace as the Erasure.
                maxLength: 249
                minLength: 1
                type: string
                x-kubernetes-validations:
                - rule: self.matches('^(\\.{0,2}[a-zA-Z0-9_-]|\\.{3})[a-zA-Z0-9._-]*$')
                  message: 'the name of a topic isn''t a name that Kafka allows: use only letters, digits and the characters
                    "." "_" "-", and neither "." nor ".." alone'
              secretName:
                description: Secret of type `sluice.dev/erasure-key` that has the record key, byte for byte, in its entry
                  `key`. Sluice deletes the Secret when the Erasure has its result, or when the Erasure is deleted.
                maxLength: 253
                minLength: 1
                pattern: ^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$
                type: string
              allowEarlyCompaction:
                description: Consent to lifting the topic's `min.compaction.lag.ms` during the erasure. Kafka then removes
                  superseded records of all keys, however young they are.
                type: boolean
            required:
            - clusterRef
            - topic
            - secretName
            type: object
            x-kubernetes-validations:
            - message: 'an Erasure can''t be changed: delete it, and create another one'
              rule: self == oldSelf
            - message: 'topic can''t start with __ or sluice-: such topics are reserved for Kafka and Sluice'
              rule: '!self.topic.startsWith(''__'') && !self.topic.startsWith(''sluice-'')'
          status:
            description: Plan, progress and proof of an erasure.
            properties:
              observedGeneration:
                type: integer
                description: Generation of the spec that this status belongs to; -1 until the operator has looked.
                format: int64
              conditions:
                description: Conditions, one of each type.
                items:
                  description: A condition in the shape of `metav1.Condition`.
                  properties:
                    type:
                      description: Name of the condition, such as `Ready`.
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
              phase:
                description: Phase of the erasure.
                enum: &id002
                - Searching
                - AwaitingApproval
                - Compacting
                - ValuesErased
                - Expiring
                - Erased
                - KeyNotFound
                - WrittenAgain
                - NotErased
                - Refused
                type: string
              plan:
                description: What the search has found.
                properties:
                  hash:
                    description: Hash of this plan. Approvals refer to the plan by this hash.
                    type: string
                  clusterId:
                    type: string
                    description: Id of the Kafka cluster that was searched.
                  topicId:
                    description: Kafka's id of the topic. It is empty if only archives have the topic.
                    type: string
                  keyHmac:
                    description: HMAC-SHA-256 of the record key, computed with the namespace's Secret `sluice-erasure-hmac`.
                    type: string
                  method:
                    description: 'How the records are removed. `Compaction`: Sluice writes a tombstone, and Kafka compacts
                      the topic. `Retention`: the records have to expire.'
                    enum:
                    - Compaction
                    - Retention
                    type: string
                  searchedAt:
                    description: Time up to which the search has seen all records.
                    format: date-time
                    type: string
                  ends:
                    description: Offset up to which each partition was searched.
                    items:
                      type: integer
                      format: int64
                    type: array
                  partitions:
                    description: Partitions that have the key.
                    items:
                      description: Records of one partition that have the key.
                      properties:
                        partition:
                          description: Partition.
                          type: integer
                          format: int64
                        records:
                          description: Number of records with the key, including tombstones and records of aborted transactions.
                          type: integer
                          format: int64
                        first:
                          description: Offset of the first record with the key.
                          type: integer
                          format: int64
                        last:
                          description: Offset of the last record with the key.
                          type: integer
                          format: int64
                      required:
                      - partition
                      - records
                      - first
                      - last
                      type: object
                    type: array
                  schemaIds:
                    items:
                      type: integer
                      format: int64
                    type: array
                    description: 'Present if the Topic has `schema.keyFraming: Confluent`: the schema ids that were found
                      in front of the key, and 0 if it was found without one. It is erased in all these forms.'
                  keyHeader:
                    type: string
                    description: The header `__key_schema_id` of the key's records, in hexadecimal. Its tombstones have it
                      too.
                required:
                - hash
                - topicId
                - keyHmac
                - method
                - searchedAt
                type: object
              approval:
                description: Approvals with which the erasure began, if it needed any.
                properties:
                  planHash:
                    description: Hash of the plan that was approved.
                    type: string
                  needed:
                    description: Number of approvals that the plan needed.
                    type: integer
                    format: int64
                  approvers:
                    description: Users who approved the plan.
                    items:
                      description: Somebody who approved a plan.
                      properties:
                        user:
                          description: Name of the user, as the API server authenticated them.
                          type: string
                        at:
                          description: Time of the request, by the clock of the operator that admitted it.
                          type: string
                      required:
                      - user
                      - at
                      type: object
                    type: array
                  brokenGlass:
                    description: Who started the replay without the needed approvals, if somebody did.
                    properties:
                      user:
                        description: Name of the user, as the API server authenticated them.
                        type: string
                      reason:
                        description: Reason that the user gave.
                        type: string
                      at:
                        description: Time of the request, by the clock of the operator that admitted it.
                        type: string
                    required:
                    - user
                    - reason
                    - at
                    type: object
                required:
                - planHash
                - needed
                type: object
              compaction:
                description: Progress of compaction.
                properties:
                  startedAt:
                    description: When the erasure began to change the topic.
                    format: date-time
                    type: string
                  tombstones:
                    description: The first tombstone in each partition that has the key.
                    items:
                      description: Partition and offset of a record.
                      properties:
                        partition:
                          description: Partition.
                          type: integer
                          format: int64
                        offset:
                          description: Offset.
                          type: integer
                          format: int64
                      required: &id001
                      - partition
                      - offset
                      type: object
                    type: array
                  rollingSince:
                    format: date-time
                    type: string
                    description: Since when `max.compaction.lag.ms` is lowered, so that Kafka closes the segment.
                  rolledAt:
                    format: date-time
                    type: string
                    description: When Sluice last tried to close the segment.
                  awaited:
                    description: A record with the key that Kafka hadn't removed yet when Sluice last checked.
                    properties:
                      partition:
                        description: Partition.
                        type: integer
                        format: int64
                      offset:
                        description: Offset.
                        type: integer
                        format: int64
                    required: *id001
                    type: object
                required:
                - startedAt
                type: object
              formerSettings:
                description: Settings of the topic that Sluice has lowered for the erasure, with the values that it restores
                  afterwards.
                items:
                  description: A setting of the topic as it was before.
                  properties:
                    name:
                      description: Name of the setting.
                      type: string
                    value:
                      description: Value of the setting before Sluice changed it.
                      type: string
                    overridden:
                      description: True if the value was set on the topic itself, false if it was the cluster's default.
                      type: boolean
                  required:
                  - name
                  - value
                  - overridden
                  type: object
                type: array
              archives:
                description: The archives that have the topic.
                items:
                  description: The erasure's part in one archive.
                  properties:
                    name:
                      description: Name of the Archive.
                      type: string
                    archiveId:
                      description: Id of the archive in the bucket.
                      type: string
                    hiddenAt:
                      format: date-time
                      type: string
                      description: Since when no reader gets the key's records.
                    amendments:
                      type: integer
                      description: Number of the archive's amendments that workers have to know to leave them out.
                      format: int64
                    unreadableFrom:
                      format: date-time
                      type: string
                      description: From when not even the root key opens the records. Sluice corrects it. It is missing while
                        there is no date, as under a hold.
                    destroyed:
                      default: false
                      description: Whether the keys that opened the records are destroyed.
                      type: boolean
                    note:
                      type: string
                      description: The reason for the date, or for its absence.
                  required:
                  - name
                  - archiveId
                  type: object
                type: array
              result:
                description: What the erasure has achieved.
                properties:
                  phase:
                    description: Phase in which the erasure has ended.
                    enum: *id002
                    type: string
                  at:
                    description: When Sluice determined the result.
                    format: date-time
                    type: string
                  message:
                    description: The result in words.
                    type: string
                  left:
                    description: 'Records that remain: for each partition that still has the key, the position of the last
                      record with it.'
                    items:
                      description: Partition and offset of a record.
                      properties:
                        partition:
                          description: Partition.
                          type: integer
                          format: int64
                        offset:
                          description: Offset.
                          type: integer
                          format: int64
                      required: *id001
                      type: object
                    type: array
                  brokers:
                    description: Brokers whose replicas Sluice read to prove that the records are gone.
                    items:
                      type: integer
                      format: int64
                    type: array
                  goneBy:
                    format: date-time
                    type: string
                    description: 'In phase `Expiring`: time by which the records will be gone. Sluice corrects it when the
                      topic keeps records for longer. It is missing while the topic''s settings promise no date, as under
                      a hold.'
                  retentionFrom:
                    format: date-time
                    type: string
                    description: 'In phase `Expiring`: the latest timestamp that the records'' segments can get. Kafka counts
                      `retention.ms` from it.'
                  rewrite:
                    type: string
                    description: 'For a topic that isn''t compacted: an expression for `select.value.cel` of a ReplayJob that
                      copies all records except those with the key. The expression contains offsets, not the key.'
                required:
                - phase
                - at
                - message
                type: object
              copies:
                description: Other places that may have the key.
                items:
                  description: Another place that may have the key. The erasure doesn't change it.
                  properties:
                    where:
                      description: Name of the topic or object that may have the key.
                      type: string
                    why:
                      description: How the key may have got there.
                      type: string
                  required:
                  - where
                  - why
                  type: object
                type: array
            type: object
            default:
              observedGeneration: -1
    subresources:
      status: {}
    additionalPrinterColumns:
    - name: Cluster
      type: string
      jsonPath: .spec.clusterRef.name
    - name: Topic
      type: string
      jsonPath: .spec.topic
    - name: Gone by
      type: string
      jsonPath: .status.result.goneBy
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
