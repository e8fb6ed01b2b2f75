# Generated from operator/sluice/api by `python -m sluice.api.generate`; do not edit.
{{- if .Values.crds.install }}
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: topics.sluice.dev
  annotations:
    argocd.argoproj.io/sync-options: Prune=false
    helm.sh/resource-policy: keep
spec:
  group: sluice.dev
  names:
    kind: Topic
    listKind: TopicList
    plural: topics
    singular: topic
    shortNames:
    - stp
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
        description: One Kafka topic, its partitions and configuration.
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
            description: Desired state of a topic.
            properties:
              clusterRef:
                description: The cluster that holds the topic.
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
              topicName:
                maxLength: 249
                minLength: 1
                type: string
                description: 'Name in Kafka. Default: the object''s name. Letters, digits, `.`, `_` and `-`, at most 249.'
                x-kubernetes-validations:
                - rule: self.matches('^(\\.{0,2}[a-zA-Z0-9_-]|\\.{3})[a-zA-Z0-9._-]*$')
                  message: 'topicName isn''t a name that Kafka allows: use only letters, digits and the characters "." "_"
                    "-", and neither "." nor ".." alone'
              partitions:
                maximum: 10000
                minimum: 1
                type: integer
                description: Number of partitions. Can be raised, never lowered. If it isn't set, a topic that exists keeps
                  its partitions, and a new one gets 1.
                format: int32
              allowPartitions:
                maximum: 10000
                minimum: 1
                type: integer
                description: Consent to raising `partitions` to exactly this number in a topic that was ever written to. From
                  then on, keys go to other partitions, which breaks the order of each key across the change.
                format: int32
              allowPartitionIncrease:
                default: false
                description: Consent to every increase of `partitions`, also to one by mistake. Prefer `allowPartitions`.
                type: boolean
              replicas:
                maximum: 32767
                minimum: 1
                type: integer
                description: 'Replicas of each partition. Default: 3 for a new topic; a topic that exists keeps its number.'
                format: int32
              config:
                additionalProperties:
                  maxLength: 32768
                  x-kubernetes-int-or-string: true
                description: Topic configuration, as in Kafka's documentation. Truth values and decimals need quotes.
                maxProperties: 500
                type: object
                x-kubernetes-validations:
                - message: 'config has an empty key: give it the name of a Kafka configuration'
                  rule: '!('''' in self)'
                - message: 'config has a key with a character that no Kafka configuration has: use only letters, digits and
                    the characters "." "_" "-"'
                  rule: self.all(k, k == '' || k.matches('^[a-zA-Z0-9._-]+$'))
                - message: 'config unclean.leader.election.enable can only be false: with true, Kafka would lose acknowledged
                    records without anybody''s decision. Remove it. To accept the loss for one partition, name the partition
                    in spec.failover.uncleanElection of the MessagingCluster; for an external cluster, use Kafka''s own tools'
                  rule: '!(''unclean.leader.election.enable'' in self) || self[''unclean.leader.election.enable''] == ''false'''
              retention:
                description: How long the topic keeps records. If this isn't set, `config` and the cluster's defaults decide.
                properties:
                  class:
                    description: Retention class, one of `spec.retention.classes` of the MessagingCluster. `spec.config` can't
                      set what the class sets.
                    maxLength: 63
                    minLength: 1
                    type: string
                  untilConsumedBy:
                    description: Consumer groups for which records stay longer than `keep` of the class.
                    properties:
                      groups:
                        description: Ids in Kafka of the groups. A group without a committed offset in a partition needs all
                          its records.
                        items:
                          maxLength: 1000
                          minLength: 1
                          type: string
                        maxItems: 20
                        minItems: 1
                        type: array
                        x-kubernetes-list-type: set
                      atMost:
                        description: 'Age at which Kafka may delete a record that is still unconsumed: `14d`. It has to be
                          above `keep` of the class, and below its `atMost`. Sets `retention.ms`.'
                        maxLength: 32
                        type: string
                        x-kubernetes-validations:
                        - rule: self.matches('^([0-9]{1,7}d([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]+(\\.[0-9]+)?(h|m|s|ms))+)$')
                          message: a duration has to be numbers with units, such as 7d, 12h, 90m or 1d12h
                      whileDiskBelow:
                        maxLength: 8
                        type: string
                        description: When a disk with a replica of a partition is this full (`80%`), Sluice deletes the partition's
                          records that are older than `keep`, consumed or not. If this isn't set, disks don't count.
                        x-kubernetes-validations:
                        - rule: self.matches('^[1-9][0-9]?%$')
                          message: whileDiskBelow has to be a whole percentage from 1% to 99%, such as 80%
                    required:
                    - groups
                    - atMost
                    type: object
                required:
                - class
                type: object
              allowShorterRetention:
                additionalProperties:
                  maxLength: 32768
                  x-kubernetes-int-or-string: true
                description: Consent to values of `retention.ms`, `retention.bytes` and `cleanup.policy` that make Kafka delete
                  records at once and permanently. Needed only if the topic was ever written to. The consent is for exactly
                  these values, and for no later ones. With `retention.untilConsumedBy` also for `keep`, `groups` and `whileDiskBelow`,
                  as the condition names them. With a retention class, a consent counts once.
                maxProperties: 6
                type: object
                x-kubernetes-validations:
                - message: 'allowShorterRetention is for retention.ms, retention.bytes and cleanup.policy, and for keep, groups
                    and whileDiskBelow of spec.retention: other configuration needs no consent'
                  rule: self.all(k, k in ['cleanup.policy', 'groups', 'keep', 'retention.bytes', 'retention.ms', 'whileDiskBelow'])
              deletionPolicy:
                description: What happens to the topic in Kafka, and to all its records, when this object is deleted.
                enum:
                - Retain
                - Delete
                type: string
                default: Retain
              deletionWindow:
                maxLength: 32
                type: string
                description: 'With `deletionPolicy: Delete`: time for which the topic stays, and can be restored, after this
                  object was deleted, such as `7d`. If its retention class has a window too, the longer one counts.'
                x-kubernetes-validations:
                - rule: self.matches('^([0-9]{1,7}d([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]+(\\.[0-9]+)?(h|m|s|ms))+)$')
                  message: a duration has to be numbers with units, such as 7d, 12h, 90m or 1d12h
              allowRemovalOf:
                maxLength: 30
                minLength: 1
                type: string
                description: 'Consent for a topic that wasn''t created for this object (`status.origin`): the one with this
                  id (`status.topicId`) may get fewer replicas, and is deleted with the object if `deletionPolicy` is `Delete`.'
              schema:
                description: Schema of the topic's values. Replays with `spec.validation` validate values with it; the topic's
                  own clients aren't checked.
                properties:
                  format:
                    description: '`JSONSchema`: values are JSON in UTF-8, and `definition` is a schema of a draft from 4 to
                      2020-12 (`$schema` says which; 2020-12 unless set). `format` is checked where the draft defines it.
                      Expressions in `pattern` take time in proportion to the text, and have no look-around and back-references;
                      `$ref` goes nowhere but into the schema itself. `Avro`: values are single data in Avro''s binary encoding,
                      and `definition` is the schema that they are written with, as JSON.'
                    enum:
                    - JSONSchema
                    - Avro
                    type: string
                  definition:
                    description: The schema itself, as text, so that it stays as it is.
                    maxLength: 100000
                    minLength: 1
                    type: string
                  framing:
                    description: '`Confluent`: before each value stand a zero byte and a schema''s id in four bytes, as serializers
                      for Confluent''s, Karapace''s and Apicurio''s registries write them. Sluice asks no registry: it validates
                      with `definition`, and shows the id of invalid values.'
                    enum:
                    - None
                    - Confluent
                    type: string
                    default: None
                  schemaId:
                    maximum: 2147483647
                    minimum: 0
                    type: integer
                    description: 'With `framing: Confluent`: the id that `definition` has in the registry. Values with another
                      id are invalid. Unless set, any id is accepted.'
                    format: int32
                required:
                - format
                - definition
                type: object
                x-kubernetes-validations:
                - message: 'schema.schemaId needs framing: Confluent, because other values have no schema id'
                  rule: '!has(self.schemaId) || self.framing == ''Confluent'''
              residency:
                items:
                  maxLength: 63
                  minLength: 1
                  pattern: ^[A-Za-z0-9]([A-Za-z0-9._-]*[A-Za-z0-9])?$
                  type: string
                maxItems: 32
                minItems: 1
                type: array
                description: 'Regions that the topic''s data must stay within, by the names in `spec.regions` of clusters;
                  anywhere unless set. Sluice refuses replays that would copy records out of them: to a cluster in another
                  region or without `spec.regions`, or to a topic without the same limits.'
                x-kubernetes-list-type: set
              replayPolicy:
                description: 'What replays need if they write to this topic or copy its records elsewhere. The cluster''s
                  policy applies as well: the stricter one counts.'
                properties:
                  approvals:
                    default: 0
                    description: How many people, other than the one who made the ReplayJob, have to approve its plan.
                    maximum: 2
                    minimum: 0
                    type: integer
                    format: int32
                type: object
            required:
            - clusterRef
            type: object
            x-kubernetes-validations:
            - message: 'topicName can''t be changed: create another Topic'
              rule: has(self.topicName) == has(oldSelf.topicName) && (!has(self.topicName) || self.topicName == oldSelf.topicName)
            - message: 'clusterRef can''t be changed: create another Topic'
              rule: self.clusterRef == oldSelf.clusterRef
            - message: 'deletionWindow has no effect, because deletionPolicy is Retain, with which the topic is never deleted:
                set deletionPolicy: Delete, or remove deletionWindow'
              rule: '!has(self.deletionWindow) || self.deletionPolicy == ''Delete'''
            - message: 'topicName can''t start with __ or sluice-: such topics are reserved for Kafka and Sluice; choose another
                name'
              rule: '!has(self.topicName) || (!self.topicName.startsWith(''__'') && !self.topicName.startsWith(''sluice-''))'
            - fieldPath: .config
              message: 'config min.insync.replicas is above replicas (3 unless set): no more can be in sync than there are
                (Kafka 4 takes the smaller number, older versions refuse writes with acks=all); lower it, or raise replicas'
              rule: '!has(self.config) || !(''min.insync.replicas'' in self.config) || (type(self.config[''min.insync.replicas''])
                == string && !self.config[''min.insync.replicas''].matches(''^[0-9]{1,5}$'')) || int(self.config[''min.insync.replicas''])
                <= (has(self.replicas) ? self.replicas : 3)'
            - fieldPath: .config
              message: config min.insync.replicas must be a whole number, at least 1
              rule: '!has(self.config) || !(''min.insync.replicas'' in self.config) || (type(self.config[''min.insync.replicas''])
                == int ? self.config[''min.insync.replicas''] >= 1 : self.config[''min.insync.replicas''].matches(''^[1-9][0-9]{0,4}$''))'
          status:
            description: Observed state of a topic.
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
              topicName:
                type: string
                description: Name in Kafka.
              topicId:
                type: string
                description: Kafka's id of the topic; a recreated topic has another.
              origin:
                description: Whether Sluice created the topic for this object (`Created`) or found it in Kafka (`Adopted`).
                  Not set if an earlier release applied the object and didn't record this.
                enum:
                - Created
                - Adopted
                type: string
              partitions:
                type: integer
                description: Number of partitions in Kafka.
                format: int64
              replicas:
                type: integer
                description: Replicas of a partition in Kafka.
                format: int64
              retention:
                description: The retention class that the topic has in Kafka.
                properties:
                  class:
                    description: Name of the class.
                    type: string
                  keep:
                    description: Its `keep` when it was last applied.
                    type: string
                  atLeast:
                    type: string
                    description: Its `atLeast` at that time.
                  atMost:
                    type: string
                    description: Its `atMost` at that time.
                  lateRecords:
                    description: Its `lateRecords` at that time.
                    enum:
                    - Refuse
                    - Accept
                    type: string
                  untilConsumedBy:
                    description: '`spec.retention.untilConsumedBy` at that time.'
                    properties:
                      groups:
                        description: Ids in Kafka of the groups. A group without a committed offset in a partition needs all
                          its records.
                        items:
                          maxLength: 1000
                          minLength: 1
                          type: string
                        maxItems: 20
                        minItems: 1
                        type: array
                        x-kubernetes-list-type: set
                      atMost:
                        description: 'Age at which Kafka may delete a record that is still unconsumed: `14d`. It has to be
                          above `keep` of the class, and below its `atMost`. Sets `retention.ms`.'
                        maxLength: 32
                        type: string
                        x-kubernetes-validations:
                        - rule: self.matches('^([0-9]{1,7}d([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]+(\\.[0-9]+)?(h|m|s|ms))+)$')
                          message: a duration has to be numbers with units, such as 7d, 12h, 90m or 1d12h
                      whileDiskBelow:
                        maxLength: 8
                        type: string
                        description: When a disk with a replica of a partition is this full (`80%`), Sluice deletes the partition's
                          records that are older than `keep`, consumed or not. If this isn't set, disks don't count.
                        x-kubernetes-validations:
                        - rule: self.matches('^[1-9][0-9]?%$')
                          message: whileDiskBelow has to be a whole percentage from 1% to 99%, such as 80%
                    required:
                    - groups
                    - atMost
                    type: object
                  earlierConsents:
                    additionalProperties:
                      type: string
                    type: object
                    description: Consents of the Topic and of the class that were set at that time. They don't count for later
                      changes, until they are removed and set again.
                required:
                - class
                - keep
                type: object
              shortening:
                description: What a shorter retention would delete, while it waits for consent.
                properties:
                  changes:
                    description: The changes that wait for consent.
                    items:
                      type: string
                    type: array
                  records:
                    type: integer
                    description: Records that would go now, at most. Missing if Sluice can't count them.
                    format: int64
                  bytes:
                    type: integer
                    description: Estimate of their size in one replica. Missing if brokers don't tell sizes.
                    format: int64
                  groups:
                    description: Consumer groups whose committed offsets are before some of these records.
                    items:
                      type: string
                    type: array
                  replays:
                    description: ReplayJobs that have yet to copy some of them.
                    items:
                      type: string
                    type: array
                required:
                - changes
                type: object
              retentionWatch:
                description: 'With `untilConsumedBy`, or `lateRecords: Accept` in the class: an earlier look.'
                properties:
                  topicId:
                    description: Kafka's id of the topic.
                    type: string
                  seenAt:
                    description: When Sluice looked.
                    format: date-time
                    type: string
                  ends:
                    description: End offset of each partition.
                    items:
                      type: integer
                      format: int64
                    type: array
                  needed:
                    items:
                      type: integer
                      format: int64
                    type: array
                    description: 'With `untilConsumedBy`: first offset of each partition that a group still needed.'
                  dueAt:
                    format: date-time
                    type: string
                    description: When the oldest record that is kept for a group reaches `untilConsumedBy.atMost`.
                  lost:
                    description: Records that were deleted before they were consumed.
                    properties:
                      at:
                        description: When Sluice last found such records.
                        format: date-time
                        type: string
                      records:
                        description: How many it has found, at most, since the last day without any.
                        type: integer
                        format: int64
                      message:
                        description: What happened to them.
                        type: string
                    required: &id001
                    - at
                    - records
                    - message
                    type: object
                  late:
                    description: Records whose old timestamps break `atLeast`.
                    properties:
                      at:
                        description: When Sluice last found such records.
                        format: date-time
                        type: string
                      records:
                        description: How many it has found, at most, since the last day without any.
                        type: integer
                        format: int64
                      message:
                        description: What happened to them.
                        type: string
                    required: *id001
                    type: object
                required:
                - topicId
                - seenAt
                - ends
                type: object
              deletionWindow:
                type: string
                description: Time for which the topic stays, and can be restored, if this object is deleted.
              floors:
                description: Promises of the topic's class, and of its former ones. Until they are kept, Sluice neither deletes
                  the topic nor shortens its retention.
                items:
                  description: The `atLeast` of a retention class under which records were written.
                  properties:
                    class:
                      description: Name of the class.
                      type: string
                    atLeast:
                      description: Its `atLeast`.
                      maxLength: 32
                      type: string
                      x-kubernetes-validations:
                      - rule: self.matches('^([0-9]{1,7}d([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]+(\\.[0-9]+)?(h|m|s|ms))+)$')
                        message: a duration has to be numbers with units, such as 7d, 12h, 90m or 1d12h
                    keep:
                      description: Its `keep`.
                      maxLength: 32
                      type: string
                      x-kubernetes-validations:
                      - rule: self.matches('^([0-9]{1,7}d([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]+(\\.[0-9]+)?(h|m|s|ms))+)$')
                        message: a duration has to be numbers with units, such as 7d, 12h, 90m or 1d12h
                    leftAt:
                      format: date-time
                      type: string
                      description: When the topic left the class. `atLeast` counts from then.
                  required:
                  - class
                  - atLeast
                  - keep
                  type: object
                maxItems: 1000
                type: array
              configKeys:
                description: Configuration keys that Sluice has set. If you remove one of them from the spec, Sluice resets
                  it to the cluster's default. Sluice doesn't touch other keys.
                items:
                  type: string
                type: array
              ignoredConfig:
                description: Keys of `spec.config` that Kafka accepted and didn't change. They are tried again when the spec
                  changes.
                items:
                  type: string
                type: array
            type: object
        x-kubernetes-validations:
        - rule: has(self.spec.topicName) || self.metadata.name.size() <= 249
          message: 'metadata.name is longer than the 249 characters that Kafka allows for a topic: set spec.topicName'
        - rule: has(self.spec.topicName) || !self.metadata.name.startsWith('sluice-')
          message: 'metadata.name can''t start with sluice- unless spec.topicName is set: such topic names are reserved for
            Sluice'
        - rule: '!has(self.spec.partitions) || (has(oldSelf.spec.partitions) && self.spec.partitions >= oldSelf.spec.partitions)
            || (has(self.status) && has(self.status.partitions) ? self.spec.partitions >= self.status.partitions : !has(oldSelf.spec.partitions))'
          message: 'partitions can''t be lowered below what the topic has, because Kafka can''t remove partitions: create
            another topic, and copy the records with a ReplayJob'
          fieldPath: .spec.partitions
    subresources:
      status: {}
    additionalPrinterColumns:
    - name: Cluster
      type: string
      jsonPath: .spec.clusterRef.name
    - name: Partitions
      type: integer
      jsonPath: .status.partitions
    - name: Replicas
      type: integer
      jsonPath: .status.replicas
    - name: Topic
      type: string
      jsonPath: .status.topicName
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
