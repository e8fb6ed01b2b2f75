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
                description: Name in Kafka of the topic. Outside the cluster's namespace, its Topic must be in the Erasure's
                  namespace.
                maxLength: 249
                minLength: 1
                type: string
                x-kubernetes-validations:
                - rule: self.matches('^(\\.{0,2}[a-zA-Z0-9_-]|\\.{3})[a-zA-Z0-9._-]*$')
                  message: 'the name of a topic isn''t a name that Kafka allows: use only letters, digits and the characters
                    "." "_" "-", and neither "." nor ".." alone'
              secretName:
                description: Secret of type `sluice.dev/erasure-key` that has the record key in `key`, byte for byte. Sluice
                  deletes the Secret when the erasure has its result, or is deleted.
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
              phase:
                description: How far the erasure is.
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
                    description: Hash of this plan, which approvals name.
                    type: string
                  clusterId:
                    type: string
                    description: Id of the Kafka cluster that was searched.
                  topicId:
                    description: Kafka's id of the topic.
                    type: string
                  keyHmac:
                    description: HMAC-SHA-256 of the key, by the namespace's Secret `sluice-erasure-hmac`.
                    type: string
                  method:
                    description: '`Compaction`: by a tombstone. `Retention`: the records have to expire.'
                    enum:
                    - Compaction
                    - Retention
                    type: string
                  searchedAt:
                    description: The search has seen all records up to this time.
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
                          description: How many there are, tombstones and records of aborted transactions included.
                          type: integer
                          format: int64
                        first:
                          description: Offset of the first one.
                          type: integer
                          format: int64
                        last:
                          description: Offset of the last one.
                          type: integer
                          format: int64
                      required:
                      - partition
                      - records
                      - first
                      - last
                      type: object
                    type: array
                required:
                - hash
                - topicId
                - keyHmac
                - method
                - searchedAt
                type: object
              approval:
                description: Who let it begin, if it needed approval.
                properties:
                  planHash:
                    description: Hash of the plan that was approved.
                    type: string
                  needed:
                    description: How many approvals it needed.
                    type: integer
                    format: int64
                  approvers:
                    description: Who approved it.
                    items:
                      description: Somebody who approved a plan.
                      properties:
                        user:
                          description: Name of the user, as the API server authenticated them.
                          type: string
                        at:
                          description: Time, by the clock of the operator that admitted the request.
                          type: string
                      required:
                      - user
                      - at
                      type: object
                    type: array
                  brokenGlass:
                    description: Who started the replay without those approvals, if somebody did.
                    properties:
                      user:
                        description: Name of the user, as the API server authenticated them.
                        type: string
                      reason:
                        description: Reason that the user gave.
                        type: string
                      at:
                        description: Time, by the clock of the operator that admitted the request.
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
                description: How far compaction is.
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
                    description: A record that Kafka hadn't removed at the last proof.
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
                description: Settings that Sluice lowers for now, with the values that they get back.
                items:
                  description: A setting of the topic as it was before the erasure.
                  properties:
                    name:
                      description: Name of the setting.
                      type: string
                    value:
                      description: Its value.
                      type: string
                    overridden:
                      description: Whether it was set on the topic itself, or was the cluster's default.
                      type: boolean
                  required:
                  - name
                  - value
                  - overridden
                  type: object
                type: array
              result:
                description: What the erasure has achieved.
                properties:
                  phase:
                    description: The phase that it ends in.
                    enum: *id002
                    type: string
                  at:
                    description: When Sluice found that.
                    format: date-time
                    type: string
                  message:
                    description: The result in words.
                    type: string
                  left:
                    description: The last record with the key in each partition that still has one.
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
                    description: Brokers whose replicas were read for the proof.
                    items:
                      type: integer
                      format: int64
                    type: array
                  goneBy:
                    format: date-time
                    type: string
                    description: 'With `Expiring`: when the records are gone.'
                  rewrite:
                    type: string
                    description: 'For a topic that isn''t compacted: `select.value.cel` of a ReplayJob that copies all other
                      records. It names offsets, not the key.'
                required:
                - phase
                - at
                - message
                type: object
              copies:
                description: Other places that may have the key.
                items:
                  description: A place outside the topic that may have the key. The erasure doesn't change it.
                  properties:
                    where:
                      description: A topic, or an object.
                      type: string
                    why:
                      description: How the key may have come there.
                      type: string
                  required:
                  - where
                  - why
                  type: object
                type: array
            type: object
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
