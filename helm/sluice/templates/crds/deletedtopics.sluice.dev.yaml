# Generated from operator/sluice/api by `python -m sluice.api.generate`; do not edit.
{{- if .Values.crds.install }}
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: deletedtopics.sluice.dev
  annotations:
    argocd.argoproj.io/sync-options: Prune=false
    helm.sh/resource-policy: keep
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
        description: A topic whose Topic object was deleted, and that is kept in Kafka for its deletion window. Sluice creates
          it.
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
            description: The topic that is kept in Kafka, and its deletion window.
            properties:
              clusterRef:
                description: The cluster that contains the topic. Sluice acts on the DeletedTopic in the cluster's namespace.
                  The DeletedTopic in the Topic's namespace is a copy, for information only.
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
              topicName:
                description: Name of the topic in Kafka.
                maxLength: 249
                minLength: 1
                type: string
                x-kubernetes-validations:
                - rule: self.matches('^(\\.{0,2}[a-zA-Z0-9_-]|\\.{3})[a-zA-Z0-9._-]*$')
                  message: 'the name of a topic isn''t a name that Kafka allows: use only letters, digits and the characters
                    "." "_" "-", and neither "." nor ".." alone'
              topicId:
                description: Kafka's id of the topic. Sluice never deletes a topic with the same name and a different id.
                maxLength: 30
                type: string
              deletedAt:
                description: When the Topic was deleted.
                format: date-time
                type: string
              deletedBy:
                type: string
                description: User who deleted the Topic, if that was recorded.
              window:
                maxLength: 32
                type: string
                description: Time from `status.stoppedAt` until the topic is deleted. The cluster's owner can change it. If
                  it isn't set, Sluice doesn't change or delete the topic, and this object only records its minimum retention
                  (`floors`).
                x-kubernetes-validations:
                - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                  message: 'a duration must consist of numbers with units, such as 7d, 1d12h, 2w or 7y. The units are y (365
                    days), w, d, h, m (minutes), s and ms, and y, w and d need whole numbers. Write months in days: 183d for
                    six months'
              floors:
                description: Minimum retention times (`atLeast`) that retention classes guarantee for the topic's records.
                  The topic isn't deleted until these times have passed.
                items:
                  description: The `atLeast` of a retention class under which records were written.
                  properties:
                    class:
                      description: Name of the class.
                      type: string
                    atLeast:
                      description: Minimum retention (`atLeast`) of the class.
                      maxLength: 32
                      type: string
                      x-kubernetes-validations:
                      - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                        message: 'a duration must consist of numbers with units, such as 7d, 1d12h, 2w or 7y. The units are
                          y (365 days), w, d, h, m (minutes), s and ms, and y, w and d need whole numbers. Write months in
                          days: 183d for six months'
                    keep:
                      description: Retention time (`keep`) of the class.
                      maxLength: 32
                      type: string
                      x-kubernetes-validations:
                      - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                        message: 'a duration must consist of numbers with units, such as 7d, 1d12h, 2w or 7y. The units are
                          y (365 days), w, d, h, m (minutes), s and ms, and y, w and d need whole numbers. Write months in
                          days: 183d for six months'
                    earlierConsent:
                      type: string
                      description: '`allowShorterKeep` of the class when Sluice last checked. Each confirmation lowers `keep`
                        only once.'
                    leftAt:
                      format: date-time
                      type: string
                      description: When the topic left the class. `atLeast` is measured from this time.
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
                description: Maximum retention (`atMost`) of the topic's retention class. If it is set, Kafka continues to
                  delete old records during the deletion window.
                x-kubernetes-validations:
                - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                  message: 'a duration must consist of numbers with units, such as 7d, 1d12h, 2w or 7y. The units are y (365
                    days), w, d, h, m (minutes), s and ms, and y, w and d need whole numbers. Write months in days: 183d for
                    six months'
              former:
                description: The Topic as it was when it was deleted.
                properties:
                  namespace:
                    description: Namespace of the deleted Topic. Only a Topic in this namespace can restore the topic.
                    type: string
                  name:
                    description: Name of the deleted Topic.
                    type: string
                  labels:
                    additionalProperties:
                      type: string
                    description: Labels of the deleted Topic.
                    type: object
                  annotations:
                    additionalProperties:
                      type: string
                    description: Annotations of the deleted Topic.
                    type: object
                  spec:
                    description: Spec of the deleted Topic.
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  origin:
                    description: '`status.origin` of the deleted Topic.'
                    enum:
                    - Created
                    - Adopted
                    type: string
                  retention:
                    description: '`status.retention` of the deleted Topic.'
                    properties:
                      class:
                        description: Name of the class.
                        type: string
                      keep:
                        description: '`keep` of the class when Sluice last applied the class to the topic.'
                        type: string
                      atLeast:
                        type: string
                        description: '`atLeast` of the class when it was last applied.'
                      atMost:
                        type: string
                        description: '`atMost` of the class when it was last applied.'
                      lateRecords:
                        description: '`lateRecords` of the class when it was last applied.'
                        enum:
                        - Refuse
                        - Accept
                        type: string
                      untilConsumedBy:
                        description: '`spec.retention.untilConsumedBy` when the class was last applied.'
                        properties:
                          groups:
                            description: Ids of the consumer groups in Kafka. If a group has no committed offset in a partition,
                              all records of that partition count as unconsumed.
                            items:
                              maxLength: 1000
                              minLength: 1
                              type: string
                            maxItems: 20
                            minItems: 1
                            type: array
                            x-kubernetes-list-type: set
                          atMost:
                            description: Longest time that an unconsumed record is kept beyond `keep` of the class, such as
                              `14d`. The sum of `keep` and this time becomes `retention.ms`, and must be less than `atMost`
                              of the class.
                            maxLength: 32
                            type: string
                            x-kubernetes-validations:
                            - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                              message: 'a duration must consist of numbers with units, such as 7d, 1d12h, 2w or 7y. The units
                                are y (365 days), w, d, h, m (minutes), s and ms, and y, w and d need whole numbers. Write
                                months in days: 183d for six months'
                          whileDiskBelow:
                            maxLength: 8
                            type: string
                            description: Disk usage limit, such as `80%`. When a disk with a replica of a partition reaches
                              it, Sluice deletes the partition's records that are older than `keep`, even unconsumed records.
                              If this isn't set, disk usage has no effect.
                            x-kubernetes-validations:
                            - rule: self.matches('^[1-9][0-9]?%$')
                              message: whileDiskBelow must be a whole percentage from 1% to 99%, such as 80%
                        required:
                        - groups
                        - atMost
                        type: object
                      cleanupPolicy:
                        type: string
                        description: '`cleanup.policy` when the class was last applied, if the topic is compacted.'
                      earlierConsents:
                        additionalProperties:
                          type: string
                        type: object
                        description: The confirmations of a shorter retention that the Topic and the class contained when
                          Sluice last applied the class. They don't apply to later changes, unless you remove them and set
                          them again.
                    required:
                    - class
                    - keep
                    type: object
                  configKeys:
                    description: '`status.configKeys` of the deleted Topic.'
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
              until:
                format: date-time
                type: string
                description: When the deletion window ends.
              remaining:
                type: string
                description: Time until the deletion window ends, in its largest unit only.
              stoppedAt:
                format: date-time
                type: string
                description: When writes to the topic stopped. The deletion window starts at this time.
              endOffsets:
                type: integer
                description: Sum of the partitions' end offsets at the time in `stoppedAt`.
                format: int64
              deniesWrites:
                default: false
                description: Whether Sluice denies `Write` on the topic to all users.
                type: boolean
              settings:
                description: Original values of the settings that Sluice changed to keep the records.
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
              retentionPausedAt:
                format: date-time
                type: string
                description: When Sluice paused Kafka's retention for the topic.
              settingsResetAt:
                format: date-time
                type: string
                description: When Sluice first found that someone had changed the settings that keep the records. If this
                  is set, records may be lost.
              groups:
                type: integer
                description: Number of consumer groups whose offsets are saved.
                format: int64
              restored:
                description: Details of the restore. Present only after a Topic has started to restore the topic.
                properties:
                  name:
                    description: Name of the Topic object that restored the topic.
                    type: string
                  uid:
                    description: UID of that Topic.
                    type: string
                  by:
                    type: string
                    description: User who requested the restore.
                  at:
                    description: When Sluice started to restore the topic.
                    format: date-time
                    type: string
                  retentionMs:
                    type: integer
                    description: Temporary `retention.ms` of the topic. It is high enough that Kafka deletes no record before
                      the time in `until`.
                    format: int64
                  until:
                    description: When the topic returns to its own `retention.ms`, and this object is deleted.
                    format: date-time
                    type: string
                  complete:
                    default: false
                    description: Whether the groups' offsets and the topic's settings are restored, and producers may write
                      again.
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
{{- end }}
