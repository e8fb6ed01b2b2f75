# Generated from operator/sluice/api by `python -m sluice.api.generate`; do not edit.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: erasures.sluice.dev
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
                description: The cluster that contains the topic.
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
                    description: Namespace of the MessagingCluster. Defaults to this object's namespace. A cluster in another
                      namespace must list this object's namespace in `spec.allowedNamespaces`.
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
                description: Name of a Secret of type `sluice.dev/erasure-key` whose entry `key` contains the exact bytes
                  of the record key. Sluice deletes the Secret when the Erasure has a result, or when the Erasure is deleted.
                maxLength: 253
                minLength: 1
                type: string
                x-kubernetes-validations:
                - rule: self.matches('^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$')
                  message: secretName has to be the name of a Secret in the Erasure's namespace
              allowEarlyCompaction:
                description: Allows Sluice to override the topic's `min.compaction.lag.ms` during the erasure. Kafka then
                  removes the superseded records of all keys, including recent records.
                type: boolean
              keyFraming:
                description: 'Whether keys have a schema id, if the Topic doesn''t set `schema.keyFraming: Confluent`. `Confluent`:
                  Sluice erases the key under every schema id. `None`: keys that differ in any byte are different keys. Without
                  this field, the Erasure is refused if the key seems to have values under another schema id.'
                enum:
                - None
                - Confluent
                type: string
            required:
            - clusterRef
            - topic
            - secretName
            type: object
            x-kubernetes-validations:
            - message: 'an Erasure can''t be changed: delete it, and create a new one'
              rule: self == oldSelf
            - message: 'topic can''t start with __ or sluice-: such topics are reserved for Kafka and Sluice'
              rule: '!self.topic.startsWith(''__'') && !self.topic.startsWith(''sluice-'')'
          status:
            description: Plan, progress and proof of an erasure.
            properties:
              observedGeneration:
                type: integer
                description: The `metadata.generation` that this status is based on. It is -1 until the operator first reconciles
                  the object.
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
                      description: Status of the condition.
                      enum:
                      - 'True'
                      - 'False'
                      - Unknown
                      type: string
                    reason:
                      description: Reason for the status, as one word from a fixed list.
                      type: string
                    message:
                      default: ''
                      description: What happened, why, and what to do.
                      type: string
                    observedGeneration:
                      type: integer
                      description: The `metadata.generation` that this condition is based on.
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
                description: Result of the search for the key.
                properties:
                  hash:
                    description: Hash of this plan. Approvals refer to the plan by this hash.
                    type: string
                  clusterId:
                    type: string
                    description: Id of the Kafka cluster that was searched.
                  topicId:
                    description: Kafka's id of the topic. Empty if the topic exists only in archives.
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
                    description: The search covered all records that were written before this time.
                    format: date-time
                    type: string
                  ends:
                    description: Offset in each partition before which the key's records are erased.
                    items:
                      type: integer
                      format: int64
                    type: array
                  partitions:
                    description: Partitions that contain the key.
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
                    description: The schema ids with which the key was found, where 0 means no id. Sluice erases the key with
                      each of these ids. Present if `keyFraming` is `Confluent` in the Erasure or in the Topic.
                  keyHeader:
                    type: string
                    description: The `__key_schema_id` header of the key's records, in hexadecimal. Sluice adds the same header
                      to the tombstones.
                required:
                - hash
                - topicId
                - keyHmac
                - method
                - searchedAt
                type: object
              approval:
                description: Approvals with which the erasure started, if it needed any.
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
                      description: A user who approved a plan.
                      properties:
                        user:
                          description: User name, as authenticated by the Kubernetes API server.
                          type: string
                        at:
                          description: Time of the request, according to the clock of the operator that admitted it.
                          type: string
                      required:
                      - user
                      - at
                      type: object
                    type: array
                  brokenGlass:
                    description: The break-glass override, if someone started the replay without its required approvals.
                    properties:
                      user:
                        description: User name, as authenticated by the Kubernetes API server.
                        type: string
                      reason:
                        description: Reason that the user gave.
                        type: string
                      at:
                        description: Time of the request, according to the clock of the operator that admitted it.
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
                    description: When the erasure started to change the topic.
                    format: date-time
                    type: string
                  tombstones:
                    description: The first tombstone in each partition that contains the key.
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
                    description: When Sluice lowered `max.compaction.lag.ms` to make Kafka close the segment.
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
                  description: A setting of the topic as it was before Sluice changed it.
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
                description: The archives that contain the topic.
                items:
                  description: Progress of the erasure in one archive.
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
                      description: Time from which the key's records are hidden from all readers.
                    amendments:
                      type: integer
                      description: A worker skips the key's records only after it has read this many of the archive's amendments.
                      format: int64
                    unreadableFrom:
                      format: date-time
                      type: string
                      description: Time from which the records can't be decrypted, even with the root key. Sluice updates
                        it when it changes. Unset while no date is known, for example during a hold.
                    keysDeletedAt:
                      format: date-time
                      type: string
                      description: In GCS and Azure, when Sluice deleted the records' encryption keys, which soft delete may
                        keep.
                    destroyed:
                      default: false
                      description: Whether the encryption keys of the records have been destroyed.
                      type: boolean
                    damaged:
                      type: boolean
                      description: True if Sluice couldn't read some of the topic's records, because objects were missing
                        or damaged.
                    delayedBy:
                      description: '`Hold`: the topic is under a hold. `Lock`: the old keyrings are still locked. `LateRewrite`:
                        the archive hasn''t rewritten the affected days by the promised date. Only `note` reports other causes.'
                      enum:
                      - Hold
                      - Lock
                      - LateRewrite
                      type: string
                    note:
                      type: string
                      description: Explanation of the date, or the reason why no date is known.
                  required:
                  - name
                  - archiveId
                  type: object
                type: array
              result:
                description: Outcome of the erasure.
                properties:
                  phase:
                    description: Phase in which the erasure ended.
                    enum: *id002
                    type: string
                  at:
                    description: When Sluice determined the result.
                    format: date-time
                    type: string
                  message:
                    description: Human-readable description of the result.
                    type: string
                  left:
                    description: Records that remain. For each partition that still contains the key, this is the offset of
                      the last record with the key.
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
                    description: In the `Expiring` phase, the time by which the records will be deleted. Sluice updates it
                      if the topic's retention is extended. Unset while the topic's settings guarantee no date, for example
                      during a hold.
                  retentionFrom:
                    format: date-time
                    type: string
                    description: In the `Expiring` phase, the latest timestamp that the segments with the records can reach.
                      Kafka measures `retention.ms` from this time.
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
                description: Other places that may contain the key.
                items:
                  description: Another place that may contain the key. The erasure doesn't change it.
                  properties:
                    where:
                      description: Name of the topic or object that may contain the key.
                      type: string
                    why:
                      description: Why the topic or object may contain the key.
                      type: string
                    place:
                      description: '`Topic`, `Archive` (an Archive object), `Standby` or `Other`. Missing in entries from
                        releases up to 0.4.0.'
                      enum:
                      - Topic
                      - Archive
                      - Standby
                      - Other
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
