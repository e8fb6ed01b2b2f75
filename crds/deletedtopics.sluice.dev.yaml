# Generated from operator/sluice/api by `python -m sluice.api.generate`; do not edit.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: deletedtopics.sluice.dev
spec:
  group: sluice.dev
  names:
    kind: DeletedTopic
    listKind: DeletedTopicList
    plural: deletedtopics
    singular: deletedtopic
    shortNames:
    - sdt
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
        description: A topic whose object was deleted, and that stays in Kafka for its deletion window. Sluice creates it.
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
            description: The topic that stays in Kafka, and its deletion window.
            properties:
              clusterRef:
                description: The cluster that has the topic. The DeletedTopic in the cluster's namespace decides. The one
                  in the Topic's namespace is a copy to look at.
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
                description: Name in Kafka.
                maxLength: 249
                minLength: 1
                type: string
                x-kubernetes-validations:
                - rule: self.matches('^(\\.{0,2}[a-zA-Z0-9_-]|\\.{3})[a-zA-Z0-9._-]*$')
                  message: 'the name of a topic isn''t a name that Kafka allows: use only letters, digits and the characters
                    "." "_" "-", and neither "." nor ".." alone'
              topicId:
                description: Kafka's id of the topic. No topic with another id is deleted.
                maxLength: 30
                type: string
              deletedAt:
                description: When the Topic was deleted.
                format: date-time
                type: string
              window:
                maxLength: 32
                type: string
                description: 'Time from `status.stoppedAt` until the topic is deleted. The cluster''s owner can change it.
                  If it isn''t set, the topic was retained: Sluice changes nothing in Kafka, and only remembers `floors`.'
                x-kubernetes-validations:
                - rule: self.matches('^([0-9]{1,7}d([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]+(\\.[0-9]+)?(h|m|s|ms))+)$')
                  message: a duration has to be numbers with units, such as 7d, 12h, 90m or 1d12h
              floors:
                description: Promises of retention classes. The topic stays until they are kept.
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
              atMost:
                maxLength: 32
                type: string
                description: '`atMost` of the topic''s class. With it, Kafka goes on deleting old records.'
                x-kubernetes-validations:
                - rule: self.matches('^([0-9]{1,7}d([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]+(\\.[0-9]+)?(h|m|s|ms))+)$')
                  message: a duration has to be numbers with units, such as 7d, 12h, 90m or 1d12h
              former:
                description: The Topic as it was when it was deleted.
                properties:
                  namespace:
                    description: Its namespace. Only a Topic in this namespace can restore the topic.
                    type: string
                  name:
                    description: Its name.
                    type: string
                  labels:
                    additionalProperties:
                      type: string
                    description: Its labels.
                    type: object
                  annotations:
                    additionalProperties:
                      type: string
                    description: Its annotations.
                    type: object
                  spec:
                    description: Its spec.
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  origin:
                    description: Its `status.origin`.
                    enum:
                    - Created
                    - Adopted
                    type: string
                  retention:
                    description: Its `status.retention`.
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
                            description: Ids in Kafka of the groups. A group without a committed offset in a partition needs
                              all its records.
                            items:
                              maxLength: 1000
                              minLength: 1
                              type: string
                            maxItems: 20
                            minItems: 1
                            type: array
                            x-kubernetes-list-type: set
                          atMost:
                            description: 'Age at which Kafka may delete a record that is still unconsumed: `14d`. It has to
                              be above `keep` of the class, and below its `atMost`. Sets `retention.ms`.'
                            maxLength: 32
                            type: string
                            x-kubernetes-validations:
                            - rule: self.matches('^([0-9]{1,7}d([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]+(\\.[0-9]+)?(h|m|s|ms))+)$')
                              message: a duration has to be numbers with units, such as 7d, 12h, 90m or 1d12h
                          whileDiskBelow:
                            maxLength: 8
                            type: string
                            description: When a disk with a replica of a partition is this full (`80%`), Sluice deletes the
                              partition's records that are older than `keep`, consumed or not. If this isn't set, disks don't
                              count.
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
                        description: Consents of the Topic and of the class that were set at that time. They don't count for
                          later changes, until they are removed and set again.
                    required:
                    - class
                    - keep
                    type: object
                  configKeys:
                    description: Its `status.configKeys`.
                    items:
                      type: string
                    type: array
                required:
                - namespace
                - name
                - spec
                type: object
            required:
            - clusterRef
            - topicName
            - topicId
            - deletedAt
            - former
            type: object
            x-kubernetes-validations:
            - message: 'clusterRef, topicName and topicId can''t be changed, and window can''t be added or removed. To keep
                the topic, restore it: kubectl sluice topic restore --help'
              rule: self.clusterRef == oldSelf.clusterRef && self.topicName == oldSelf.topicName && self.topicId == oldSelf.topicId
                && has(self.window) == has(oldSelf.window)
          status:
            description: State of the deletion window, and the changes that Sluice undoes if the topic is restored.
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
              until:
                format: date-time
                type: string
                description: When the window ends.
              remaining:
                type: string
                description: Time until then, in its largest unit.
              stoppedAt:
                format: date-time
                type: string
                description: Since when no record was written to the topic. The window counts from then.
              endOffsets:
                type: integer
                description: Sum of the partitions' end offsets at that time.
                format: int64
              deniesWrites:
                default: false
                description: Whether Sluice denies `Write` on the topic to all users.
                type: boolean
              settings:
                description: Settings that Sluice has changed to keep the records, as they were before.
                items:
                  description: A setting of the topic before its window.
                  properties:
                    key:
                      description: Name of the setting.
                      type: string
                    value:
                      description: Its value.
                      type: string
                    overridden:
                      description: Whether it was set on the topic itself, and wasn't the cluster's default.
                      type: boolean
                  required:
                  - key
                  - value
                  - overridden
                  type: object
                type: array
              retentionPausedAt:
                format: date-time
                type: string
                description: Since when Kafka deletes no records.
              groups:
                type: integer
                description: Number of consumer groups whose offsets are saved.
                format: int64
              restored:
                description: Set once a Topic restores the topic.
                properties:
                  name:
                    description: Name of the Topic that has restored it.
                    type: string
                  uid:
                    description: UID of that Topic.
                    type: string
                  by:
                    type: string
                    description: Who asked for it.
                  at:
                    description: When Sluice began to restore it.
                    format: date-time
                    type: string
                  retentionMs:
                    type: integer
                    description: '`retention.ms` until `until`: so long that Kafka deletes no record before then.'
                    format: int64
                  until:
                    description: When the topic gets its own `retention.ms` back, and this object is deleted.
                    format: date-time
                    type: string
                  complete:
                    default: false
                    description: Whether offsets, settings and producers are back.
                    type: boolean
                  missed:
                    description: Offsets that couldn't be restored, and why.
                    items:
                      type: string
                    type: array
                required:
                - name
                - uid
                - at
                - until
                type: object
            type: object
    subresources:
      status: {}
    additionalPrinterColumns:
    - name: Cluster
      type: string
      jsonPath: .spec.clusterRef.name
    - name: Topic
      type: string
      jsonPath: .spec.topicName
    - name: From
      type: string
      jsonPath: .spec.former.namespace
      priority: 1
      description: Namespace of the Topic that was deleted
    - name: Until
      type: string
      jsonPath: .status.until
    - name: Remaining
      type: string
      jsonPath: .status.remaining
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
