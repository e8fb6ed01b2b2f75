# Generated from operator/sluice/api by `python -m sluice.api.generate`; do not edit.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: consumergroups.sluice.dev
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
                    description: Namespace of the MessagingCluster. Defaults to this object's namespace. A cluster in another
                      namespace must list this object's namespace in `spec.allowedNamespaces`.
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
              backpressure:
                description: Slow down producers while the group is behind or a broker's disk is nearly full.
                properties:
                  users:
                    description: Users whose producers Sluice may slow down. A quota applies to all topics that a user writes
                      to; `status.backpressure.users` lists these topics.
                    items:
                      description: Reference to a User of the same cluster.
                      properties:
                        name:
                          description: Name of the User object.
                          maxLength: 253
                          minLength: 1
                          type: string
                        namespace:
                          maxLength: 63
                          minLength: 1
                          type: string
                          description: Namespace of the User, if it differs from the ConsumerGroup's namespace. That User
                            must list the group's namespace in `spec.backpressure.allowedNamespaces`.
                      required:
                      - name
                      type: object
                    maxItems: 50
                    minItems: 1
                    type: array
                  minBytesPerSecond:
                    description: Minimum quota, in bytes per second for each User and broker. Choose a value at which a producer
                      can send its full buffer within its `delivery.timeout.ms`. With the defaults of Java clients, set at
                      least 300000 for each producer of a User.
                    minimum: 1024
                    type: integer
                    format: int64
                  after:
                    maxLength: 32
                    type: string
                    description: 'How long the group must be behind before Sluice slows producers, which gives more consumers
                      time to start. Default: `5m`. If a disk is nearly full, producers are slowed immediately.'
                    x-kubernetes-validations:
                    - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                      message: 'a duration must consist of numbers with units, such as 7d, 1d12h, 2w or 7y. The units are
                        y (365 days), w, d, h, m (minutes), s and ms, and y, w and d need whole numbers. Write months in days:
                        183d for six months'
                  causes:
                    items:
                      description: A reason to slow producers.
                      enum:
                      - Lag
                      - Disk
                      type: string
                    maxItems: 2
                    minItems: 1
                    type: array
                    description: 'When to slow producers. `Lag`: the group exceeds its `lagObjective`. `Disk`: a broker''s
                      disk is nearly full (`room: Low` in the cluster''s `status.storage`), which Sluice can''t detect on
                      external clusters. Default: both.'
                    x-kubernetes-list-type: set
                required:
                - users
                - minBytesPerSecond
                type: object
              startPosition:
                description: Where the group starts in partitions in which it has never had a committed offset. Sluice commits
                  this offset while the group has no members. Offsets that expire are restored instead. Partitions that are
                  added later start at their first record. While the group has members, their `auto.offset.reset` applies,
                  which a User's Secret sets to `earliest`.
                properties:
                  from:
                    description: 'Where the group starts: `Earliest`, `Latest`, `Time` or `Client`. With `Client`, Sluice
                      commits no offset, and the consumers'' `auto.offset.reset` applies.'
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
                    description: 'With `from: Time`: the group starts at the first record at or after this time. Include the
                      time zone, as in `2026-11-01T00:00:00Z`.'
                type: object
                x-kubernetes-validations:
                - message: 'startPosition.time is required with from: Time, and isn''t allowed with other values of from'
                  rule: (self.from == 'Time') == has(self.time)
                default:
                  from: Earliest
              snapshots:
                description: Keep a history of the committed offsets, to which you can rewind the group. Sluice restores expired
                  offsets even without it.
                properties:
                  every:
                    description: 'Time between two snapshots, from `1m` to `1d`. The schedule is aligned to UTC: with `1h`,
                      a snapshot is taken in the last 30 seconds of each hour.'
                    maxLength: 32
                    type: string
                    x-kubernetes-validations:
                    - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                      message: 'a duration must consist of numbers with units, such as 7d, 1d12h, 2w or 7y. The units are
                        y (365 days), w, d, h, m (minutes), s and ms, and y, w and d need whole numbers. Write months in days:
                        183d for six months'
                  keep:
                    description: Number of scheduled snapshots that are kept. Older ones are removed.
                    maximum: 500
                    minimum: 1
                    type: integer
                    format: int32
                type: object
                x-kubernetes-validations:
                - message: snapshots.every must be between 1m and 1d
                  rule: '!has(self.every) || !self.every.matches(''^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$'')
                    || ((self.every.contains(''y'') ? int(self.every.substring(0, self.every.indexOf(''y''))) * 31536000000
                    : 0) + (self.every.contains(''w'') ? int(self.every.substring(self.every.indexOf(''y'') + 1, self.every.indexOf(''w'')))
                    * 604800000 : 0) + (self.every.contains(''d'') ? int(self.every.substring((self.every.contains(''w'')
                    ? self.every.indexOf(''w'') : self.every.indexOf(''y'')) + 1, self.every.indexOf(''d''))) * 86400000 :
                    0) + duration(self.every.substring((self.every.contains(''d'') ? self.every.indexOf(''d'') : (self.every.contains(''w'')
                    ? self.every.indexOf(''w'') : self.every.indexOf(''y''))) + 1) + ''0s'').getMilliseconds() >= 60000 &&
                    (self.every.contains(''y'') ? int(self.every.substring(0, self.every.indexOf(''y''))) * 31536000000 :
                    0) + (self.every.contains(''w'') ? int(self.every.substring(self.every.indexOf(''y'') + 1, self.every.indexOf(''w'')))
                    * 604800000 : 0) + (self.every.contains(''d'') ? int(self.every.substring((self.every.contains(''w'')
                    ? self.every.indexOf(''w'') : self.every.indexOf(''y'')) + 1, self.every.indexOf(''d''))) * 86400000 :
                    0) + duration(self.every.substring((self.every.contains(''d'') ? self.every.indexOf(''d'') : (self.every.contains(''w'')
                    ? self.every.indexOf(''w'') : self.every.indexOf(''y''))) + 1) + ''0s'').getMilliseconds() <= 86400000)'
              deletionPolicy:
                description: What happens to the group in Kafka, with its offsets and snapshots, when this object is deleted.
                enum:
                - Retain
                - Delete
                type: string
              allowRemovalOf:
                maxLength: 1000
                minLength: 1
                type: string
                description: Confirms the deletion of a group that existed before this object (see `status.origin`). Set it
                  to the group's id. The group is then deleted with the object if `deletionPolicy` is `Delete`.
              lagObjective:
                description: The maximum lag that is acceptable for the group.
                properties:
                  maxRecords:
                    minimum: 0
                    type: integer
                    description: 'Highest allowed lag in records: the distance from the committed offset to the end, summed
                      over all partitions.'
                    format: int64
                  maxSeconds:
                    minimum: 0
                    type: integer
                    description: 'Highest allowed lag in seconds: the age of the oldest record that the group hasn''t consumed,
                      in any partition.'
                    format: int64
                  targetPercent:
                    maximum: 99.99
                    minimum: 95
                    type: number
                    description: Percentage of the time, over 30 days, in which the lag must be within `maxRecords` and `maxSeconds`,
                      such as 99.9. The rest is the group's error budget.
                type: object
                x-kubernetes-validations:
                - message: 'targetPercent requires a lag limit: set maxRecords or maxSeconds'
                  rule: '!has(self.targetPercent) || has(self.maxRecords) || has(self.maxSeconds)'
              type:
                description: '`Share`: a share group, whose members consume a topic as a queue (Kafka 4.2 or later). Default:
                  `Consumer`, for all other groups.'
                enum:
                - Consumer
                - Share
                type: string
              share:
                description: 'With `type: Share`: settings of the group in Kafka.'
                properties:
                  deliveryCountLimit:
                    maximum: 32767
                    minimum: 2
                    type: integer
                    description: Maximum number of times that Kafka delivers a record (`share.delivery.count.limit`).
                    format: int32
                  lockDuration:
                    maxLength: 32
                    type: string
                    description: How long a member has to acknowledge a record before Kafka delivers it again (`share.record.lock.duration.ms`).
                    x-kubernetes-validations:
                    - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                      message: 'a duration must consist of numbers with units, such as 7d, 1d12h, 2w or 7y. The units are
                        y (365 days), w, d, h, m (minutes), s and ms, and y, w and d need whole numbers. Write months in days:
                        183d for six months'
                  maxLocks:
                    maximum: 1000000
                    minimum: 1
                    type: integer
                    description: Maximum number of in-flight records per partition (`share.partition.max.record.locks`).
                    format: int32
                  isolationLevel:
                    description: 'With `ReadCommitted`, members don''t receive records from open or aborted transactions (`share.isolation.level`).
                      Default: `ReadCommitted`.'
                    enum:
                    - ReadCommitted
                    - ReadUncommitted
                    type: string
                type: object
              deadLetters:
                description: The group's dead-letter topic, and its limits.
                properties:
                  topic:
                    description: Name in Kafka of the dead-letter topic. The group's members write to it; for a share group,
                      the brokers write to it.
                    maxLength: 249
                    minLength: 1
                    type: string
                    x-kubernetes-validations:
                    - rule: self.matches('^(\\.{0,2}[a-zA-Z0-9_-]|\\.{3})[a-zA-Z0-9._-]*$')
                      message: 'deadLetters.topic isn''t a name that Kafka allows: use only letters, digits and the characters
                        "." "_" "-", and neither "." nor ".." alone'
                  format:
                    description: 'Format of the dead letters'' headers, with the same values as a ReplayJob''s `redrive.format`.
                      Sluice reads each record''s failure reason from these headers. Default: `ShareGroup` for a share group;
                      for other groups, no reasons are read.'
                    enum:
                    - Connect
                    - Spring
                    - Sluice
                    - ShareGroup
                    - SmallRye
                    - Streams
                    type: string
                  maxRecords:
                    minimum: 0
                    type: integer
                    description: Highest allowed number of waiting dead letters, counted in offsets, which include transaction
                      markers. A dead letter is waiting if it is in the topic, no Redrive has sent it, and it wasn't given
                      up.
                    format: int64
                  maxSeconds:
                    minimum: 0
                    type: integer
                    description: Highest allowed age of the oldest waiting dead letter, in seconds.
                    format: int64
                  maxPerHour:
                    minimum: 0
                    type: integer
                    description: Highest allowed number of waiting dead letters that arrived in the last hour.
                    format: int64
                required:
                - topic
                type: object
                x-kubernetes-validations:
                - message: 'deadLetters.topic can''t start with __ or sluice-: such names are reserved for Kafka and Sluice'
                  rule: '!self.topic.startsWith(''__'') && !self.topic.startsWith(''sluice-'')'
            required:
            - clusterRef
            - topics
            type: object
            x-kubernetes-validations:
            - message: 'groupId can''t be changed: create another ConsumerGroup'
              rule: has(self.groupId) == has(oldSelf.groupId) && (!has(self.groupId) || self.groupId == oldSelf.groupId)
            - message: 'backpressure requires a lag objective to detect that the group is behind: set lagObjective, or set
                backpressure.causes: [Disk]'
              rule: '!has(self.backpressure) || has(self.lagObjective) || (has(self.backpressure.causes) && !(''Lag'' in self.backpressure.causes))'
            - message: 'type can''t be changed, because Kafka can''t change the type of a group: create another ConsumerGroup'
              rule: (has(self.type) && self.type == 'Share') == (has(oldSelf.type) && oldSelf.type == 'Share')
            - message: 'spec.share applies only to share groups: set type: Share, or remove spec.share'
              rule: (has(self.type) && self.type == 'Share') || !has(self.share)
            - message: 'Kafka writes the dead letters of a share group in its own format: remove deadLetters.format'
              rule: '!(has(self.type) && self.type == ''Share'') || !has(self.deadLetters) || !has(self.deadLetters.format)
                || self.deadLetters.format == ''ShareGroup'''
            - message: 'a share group can''t consume its own dead-letter topic, because failed records would loop forever:
                remove the dead-letter topic from spec.topics'
              rule: '!(has(self.type) && self.type == ''Share'') || !has(self.deadLetters) || !(self.deadLetters.topic in
                self.topics)'
            - message: 'a share group has no committed offsets to take snapshots of: remove spec.snapshots'
              rule: '!(has(self.type) && self.type == ''Share'') || !has(self.snapshots)'
            - message: 'Sluice doesn''t delete share groups: remove deletionPolicy, and use kafka-share-groups.sh --delete'
              rule: '!(has(self.type) && self.type == ''Share'') || !has(self.deletionPolicy) || self.deletionPolicy != ''Delete'''
          status:
            description: Observed state of the group, without its ever-changing numbers (those are metrics).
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
              groupId:
                type: string
                description: Group id in Kafka.
              clusterId:
                type: string
                description: Cluster id of the Kafka cluster that stores the group.
              backpressure:
                description: The Users that the group may slow, and their current limits.
                properties:
                  users:
                    description: The Users listed in `spec.backpressure.users`.
                    items:
                      description: A User that the group may slow, and the limit that the group asks for.
                      properties:
                        name:
                          description: Name of the User object.
                          type: string
                        namespace:
                          description: Namespace of the User.
                          type: string
                        alsoWrites:
                          items:
                            type: string
                          type: array
                          description: Other topics that the User's ACLs let it write to. Its writes to them are slowed too.
                            `*` matches any characters.
                        problem:
                          type: string
                          description: Why the User can't be slowed.
                        bytesPerSecond:
                          type: integer
                          description: Bytes per second that the User may write to each broker. Present only while the User
                            is slowed.
                          format: int64
                        measuredBytesPerSecond:
                          type: integer
                          description: Growth of the User's topics on the busiest broker before the User was slowed, in bytes
                            per second. Once the limit is back up at this rate, Sluice removes it.
                          format: int64
                        changedAt:
                          format: date-time
                          type: string
                          description: When Sluice last lowered or raised the limit.
                        raises:
                          type: integer
                          description: Number of times that Sluice has raised the limit since it last lowered it.
                          format: int64
                      required:
                      - name
                      - namespace
                      type: object
                    type: array
                  cause:
                    description: 'The latest reason for slowing Users: `Lag` or `Disk`. Present only while a User is slowed.'
                    enum:
                    - Lag
                    - Disk
                    type: string
                  behindSince:
                    format: date-time
                    type: string
                    description: When the group fell behind. The delay in `spec.backpressure.after` starts at this time.
                  until:
                    format: date-time
                    type: string
                    description: When all limits expire. Sluice keeps postponing this time for as long as it can measure the
                      cause (lag or disk usage).
                type: object
              origin:
                description: '`Created`: the group didn''t exist before this object. `Adopted`: the group existed already.
                  Missing if an earlier release of Sluice saw the object first.'
                enum:
                - Created
                - Adopted
                type: string
              snapshots:
                description: Snapshots of the committed offsets.
                properties:
                  clusterId:
                    description: Cluster id of the Kafka cluster that stores the snapshots.
                    type: string
                  kept:
                    description: Names of the snapshots, the newest last. Each name contains the snapshot's time in UTC.
                    items:
                      type: string
                    type: array
                  request:
                    type: string
                    description: Last value of the annotation `sluice.dev/snapshot` for which a snapshot was taken.
                  requested:
                    type: string
                    description: Name of the snapshot that was taken for `request`.
                  partitionsHash:
                    type: string
                    description: Hash of the partitions in the newest snapshot.
                  offsetsHash:
                    type: string
                    description: Hash of the offsets in the newest snapshot.
                  activeAt:
                    format: date-time
                    type: string
                    description: 'A time after which the group is known to have been active: it was created, or its members
                      committed offsets. If all its offsets disappear less than `offsets.retention.minutes` after this time,
                      they can''t have expired, so someone has deleted the group.'
                  lastLoss:
                    type: string
                    description: When the group last lost committed offsets, and what Sluice did about it.
                required:
                - clusterId
                type: object
              notices:
                description: 'Warnings about the group''s offsets from the last day: the latest one for each reason.'
                items:
                  description: Something that happened to the group's positions.
                  properties:
                    reason:
                      description: Reason of the Event that reported the problem.
                      type: string
                    at:
                      description: When Sluice last detected the problem.
                      format: date-time
                      type: string
                    message:
                      description: What happened, and what to do.
                      type: string
                    loss:
                      description: Whether the group may skip or repeat records because of the problem. If so, the `OffsetsKept`
                        condition is `False`.
                      type: boolean
                    records:
                      type: integer
                      description: 'With `PositionOutOfRange`: the maximum number of records that were deleted before the
                        group read them.'
                      format: int64
                  required:
                  - reason
                  - at
                  - message
                  - loss
                  type: object
                type: array
              membership:
                description: State and members of the group. It changes at most once a minute.
                properties:
                  state:
                    description: Kafka's state of the group, such as `Stable` or `Empty`.
                    type: string
                  protocol:
                    description: 'The group''s protocol: `classic`, `consumer`, `share` or `streams`.'
                    type: string
                  count:
                    type: integer
                    description: Number of members. Missing for an empty share group, and for a share or streams group whose
                      topics Sluice isn't allowed to describe.
                    format: int64
                  members:
                    description: The first 100 members.
                    items:
                      description: A client in the group.
                      properties:
                        clientId:
                          description: The client's `client.id`.
                          type: string
                        host:
                          description: The client's address, as the broker sees it.
                          type: string
                        instanceId:
                          type: string
                          description: '`group.instance.id` of a static member.'
                        partitions:
                          additionalProperties:
                            type: string
                          description: Partitions that are assigned to the member, by topic, such as `0-3,7`.
                          type: object
                      required:
                      - clientId
                      - host
                      type: object
                    type: array
                  time:
                    description: When Sluice recorded this state.
                    format: date-time
                    type: string
                required:
                - state
                - protocol
                - time
                type: object
              stuck:
                description: The first 20 partitions in which the group commits no offsets although records are arriving.
                items:
                  description: A partition in which the group's members commit nothing while records arrive.
                  properties:
                    topic:
                      description: Name of the topic.
                      type: string
                    partition:
                      description: Number of the partition.
                      type: integer
                      format: int64
                    offset:
                      type: integer
                      description: The committed offset, if there is one.
                      format: int64
                    nextRecord:
                      type: integer
                      description: Offset of the first committed record that the group hasn't consumed. After a transaction
                        or a compaction, it can be higher than `offset`. Missing if Sluice couldn't read the record.
                      format: int64
                    since:
                      description: The time since which records have been waiting in the partition.
                      format: date-time
                      type: string
                    memberBusy:
                      type: boolean
                      description: True if the partition's member has committed an offset in another partition in the last
                        five minutes. It may not have reached this partition yet, so Sluice doesn't look for a record to skip.
                  required:
                  - topic
                  - partition
                  - since
                  type: object
                type: array
              lagExcesses:
                description: The limits that the `LagWithinObjective` condition reports. An entry is updated only when the
                  lag has doubled or halved, or another partition is twice as far behind.
                items:
                  description: A limit of the lag objective that the group exceeds, or hasn't yet recovered from.
                  properties:
                    limit:
                      description: The field of `spec.lagObjective` that sets the limit.
                      enum:
                      - maxRecords
                      - maxSeconds
                      type: string
                    limitValue:
                      description: Value of that field.
                      type: integer
                      format: int64
                    above:
                      description: True if the lag is above the limit, and false if the lag is still near it.
                      type: boolean
                    lag:
                      description: Approximate lag of the group, in records or seconds.
                      type: integer
                      format: int64
                    topic:
                      description: Topic of the partition that is furthest behind.
                      type: string
                    partition:
                      description: Number of that partition.
                      type: integer
                      format: int64
                    partitionLag:
                      description: Approximate lag in that partition.
                      type: integer
                      format: int64
                  required:
                  - limit
                  - limitValue
                  - above
                  - lag
                  - topic
                  - partition
                  - partitionLag
                  type: object
                type: array
              breaches:
                description: 'With `lagObjective.targetPercent`: the periods of the last 30 days in which the lag was above
                  the objective.'
                items:
                  description: A time in which the lag was above the objective.
                  properties:
                    start:
                      description: When the lag rose above the objective.
                      format: date-time
                      type: string
                    end:
                      format: date-time
                      type: string
                      description: When the lag returned to within the objective. Missing while the breach lasts.
                    seconds:
                      type: integer
                      description: Seconds above the objective, if several breaches were merged into this one.
                      format: int64
                  required:
                  - start
                  type: object
                type: array
              lagReport:
                description: Lag in each partition. Present only while `kubectl sluice group show` requests it.
                properties:
                  request:
                    description: Value of the annotation that requested this report.
                    type: string
                  time:
                    description: When the lag was measured.
                    format: date-time
                    type: string
                  count:
                    description: Number of the group's partitions.
                    type: integer
                    format: int64
                  records:
                    type: integer
                    description: Total lag in offsets. Missing if the lag of any partition is unknown.
                    format: int64
                  deleted:
                    type: integer
                    description: Number of offsets that were deleted before the group read them, if there are any.
                    format: int64
                  partitions:
                    description: The partitions with the highest lag, up to 500.
                    items:
                      description: Lag of the group in one partition.
                      properties:
                        topic:
                          description: Name of the topic.
                          type: string
                        partition:
                          description: Number of the partition.
                          type: integer
                          format: int64
                        committed:
                          type: integer
                          description: The committed offset, if there is one.
                          format: int64
                        end:
                          type: integer
                          description: The partition's end offset, if known.
                          format: int64
                        records:
                          type: integer
                          description: Lag in offsets, if known.
                          format: int64
                        seconds:
                          type: integer
                          description: Age in seconds of the next record that the group has to consume, if known.
                          format: int64
                        clientId:
                          type: string
                          description: '`client.id` of the member that the partition is assigned to.'
                      required:
                      - topic
                      - partition
                      type: object
                    type: array
                required:
                - request
                - time
                - count
                type: object
              deadLetters:
                description: State of the dead-letter topic.
                properties:
                  topicId:
                    description: Kafka's id of the dead-letter topic.
                    type: string
                  redriven:
                    additionalProperties:
                      type: integer
                      format: int64
                    type: object
                    description: For each partition, the offset before which no dead letter is waiting.
                  redrivenRanges:
                    additionalProperties:
                      type: string
                    type: object
                    description: For each partition, later offsets whose dead letters aren't waiting either, such as `3-5,9`.
                  unlistedPartitions:
                    items:
                      type: integer
                      format: int64
                    type: array
                    description: Partitions that are missing from `redrivenRanges`, because the topic has more than 10,000
                      such ranges. The number of waiting dead letters is still correct.
                  redrivenBy:
                    items:
                      type: string
                    type: array
                    description: The last three ReplayJobs that sent or gave up dead letters, newest first, each with the
                      topics that it sent them to.
                  exceeded:
                    additionalProperties:
                      type: integer
                      format: int64
                    type: object
                    description: The limits in `spec.deadLetters` that were exceeded at the last check.
                  starts:
                    items:
                      type: integer
                      format: int64
                    type: array
                    description: First offset of each partition at the last check.
                  deleted:
                    description: The latest dead letters that were deleted before a Redrive had read them.
                    properties:
                      at:
                        description: When Sluice last found affected records.
                        format: date-time
                        type: string
                      records:
                        description: Maximum number of affected records. The count is reset after a day in which Sluice found
                          no such records.
                        type: integer
                        format: int64
                      message:
                        description: What happened to the records.
                        type: string
                    required:
                    - at
                    - records
                    - message
                    type: object
                  oldest:
                    type: string
                    description: Timestamp of the oldest waiting dead letter. Missing if none is waiting.
                  reasons:
                    items:
                      type: string
                    type: array
                    description: The five most frequent failure reasons in the headers of the latest waiting dead letters.
                  report:
                    description: Number and age of the waiting dead letters. Present only while `kubectl sluice group show`
                      requests them.
                    properties:
                      request:
                        description: Value of the annotation that requested this report.
                        type: string
                      records:
                        description: Number of waiting dead letters. Without `reasonCounts`, it is counted in offsets.
                        type: integer
                        format: int64
                      seconds:
                        type: integer
                        description: Age of the oldest waiting dead letter, in seconds.
                        format: int64
                      mayBeOlder:
                        type: boolean
                        description: True if `seconds` is a minimum, because Sluice hasn't read all waiting dead letters.
                      lastHour:
                        description: Number of waiting dead letters that arrived in the last hour.
                        type: integer
                        format: int64
                      reasonCounts:
                        items:
                          description: A failure reason, and how many waiting dead letters have it.
                          properties:
                            reason:
                              description: The failure reason in the dead letters' headers.
                              type: string
                            records:
                              description: Number of waiting dead letters with this reason.
                              type: integer
                              format: int64
                          required:
                          - reason
                          - records
                          type: object
                        type: array
                        description: The five most frequent failure reasons. Present only if Sluice has read every waiting
                          dead letter.
                    required:
                    - request
                    - records
                    - lastHour
                    type: object
                required:
                - topicId
                type: object
              shareSettings:
                items:
                  type: string
                type: array
                description: Settings of the share group that Sluice has set in Kafka. If you remove a field from the spec,
                  Sluice removes its setting from Kafka.
              topicIds:
                additionalProperties:
                  type: string
                description: Topics that the group has started to consume, with their Kafka ids. A recreated topic has a new
                  id, and the group consumes it from its first record.
                type: object
              observedStartTime:
                format: date-time
                type: string
                description: Last value of `spec.startPosition.time`. Only a new time replaces lost offsets.
              unstartedTopicIds:
                additionalProperties:
                  type: string
                description: Kafka's ids of the topics in which the group doesn't have an offset yet.
                type: object
              partitions:
                additionalProperties:
                  type: integer
                  format: int64
                description: Number of partitions that the group has started to consume, by topic. A partition that is added
                  later is read from its first record, and is counted once the group has an offset in it.
                type: object
            type: object
            default:
              observedGeneration: -1
        x-kubernetes-validations:
        - rule: '!has(oldSelf.spec.clusterRef) || self.spec.clusterRef == oldSelf.spec.clusterRef || (has(oldSelf.status)
            && has(oldSelf.status.conditions) && !has(oldSelf.status.groupId) && !has(oldSelf.status.origin) && oldSelf.status.conditions.exists(c,
            c.type == ''Ready'' && c.reason == ''ClusterNotFound''))'
          message: 'clusterRef can''t be changed after Sluice has found the cluster: create another ConsumerGroup'
          fieldPath: .spec.clusterRef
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
    - name: Stuck
      type: string
      jsonPath: .status.conditions[?(@.type=="Stuck")].status
      description: True while the group is stuck in a partition
    - name: Dead-Letters
      type: string
      jsonPath: .status.conditions[?(@.type=="DeadLettersWithinLimit")].reason
      description: Whether the waiting dead letters are within their limits
