# Generated from operator/sluice/api by `python -m sluice.api.generate`; do not edit.
{{- if .Values.crds.install }}
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: users.sluice.dev
  annotations:
    argocd.argoproj.io/sync-options: Prune=false
    helm.sh/resource-policy: keep
spec:
  group: sluice.dev
  names:
    kind: User
    listKind: UserList
    plural: users
    singular: user
    shortNames:
    - sus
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
        description: A principal, its credentials, what it may do, and how much.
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
            description: A principal and its permissions.
            properties:
              clusterRef:
                description: The cluster that the user connects to.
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
              userName:
                maxLength: 500
                minLength: 1
                type: string
                description: 'Name of the principal (`User:<name>`). Default: the object''s name. Allowed: letters, digits,
                  `.`, `_` and `-`, at most 64 characters. With `authentication: External`, any name is allowed, such as `CN=shop,O=Example`.'
                x-kubernetes-validations:
                - rule: self.matches('^[^*\\x00-\\x1f][^\\x00-\\x1f]*$')
                  message: 'userName begins with * (which means all users), or contains a line break: specify a single principal'
              authentication:
                description: 'How the user authenticates: a client certificate, a password (SCRAM), or a token from Kubernetes
                  (`ServiceAccount`) or from another issuer (`OIDC`). Use `External` for credentials that are managed elsewhere.
                  Sluice then manages only ACLs and quotas, creates no Secret, and doesn''t change passwords. A User with
                  `None` has no credentials and no Secret: its ACLs and quotas apply to every connection on the listeners
                  that name it in `user`.'
                enum:
                - TLS
                - SCRAM-SHA-512
                - External
                - ServiceAccount
                - OIDC
                - None
                type: string
                default: TLS
              passwordSecretRef:
                description: 'With `authentication: SCRAM-SHA-512`: your own Secret that contains the password. Sluice reads
                  it every 30 seconds, and never changes it. You need permission to read the Secret. Default: Sluice generates
                  a password.'
                properties:
                  name:
                    description: Name of the Secret.
                    maxLength: 253
                    minLength: 1
                    type: string
                  key:
                    description: Key in the Secret's data.
                    maxLength: 253
                    minLength: 1
                    type: string
                required:
                - name
                - key
                type: object
              serviceAccountName:
                maxLength: 253
                type: string
                description: 'With `authentication: ServiceAccount`: clients log in as this user with a token of this ServiceAccount,
                  which is in the same namespace.'
                x-kubernetes-validations:
                - rule: self.matches('^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$')
                  message: serviceAccountName has to be the name of a ServiceAccount in the User's own namespace, without
                    a namespace prefix
              subject:
                maxLength: 255
                type: string
                description: 'With `authentication: OIDC`: a client logs in as this user if its token has exactly this value
                  in the claim set by the listener''s `subjectClaim`.'
                x-kubernetes-validations:
                - rule: self.matches('^[^\\x00-\\x20]([^\\x00-\\x1f]*[^\\x00-\\x20])?$')
                  message: subject has to be a single line, without leading or trailing spaces
              listener:
                maxLength: 11
                minLength: 1
                type: string
                description: 'Listener of the cluster (`spec.listeners`) whose addresses are written to the User''s Secret.
                  Default: the listener that the Secret already uses. A new Secret gets a `ClusterIP` listener, if one has
                  the User''s type of authentication.'
              acls:
                description: ACLs of the user. Other ACLs of the same principal are deleted.
                items:
                  description: One ACL.
                  properties:
                    resource:
                      description: Kind of the resource.
                      enum:
                      - Topic
                      - Group
                      - Cluster
                      - TransactionalId
                      - DelegationToken
                      - User
                      type: string
                    name:
                      maxLength: 1000
                      minLength: 1
                      type: string
                      description: Name or prefix of the resource; `*` alone, with pattern Literal, means all resources of
                        this kind.
                    pattern:
                      description: How the name is compared.
                      enum:
                      - Literal
                      - Prefixed
                      type: string
                    operations:
                      description: Operations that the ACL allows or denies.
                      items:
                        description: Kafka's ACL operations.
                        enum:
                        - All
                        - Read
                        - Write
                        - Create
                        - Delete
                        - Alter
                        - Describe
                        - ClusterAction
                        - DescribeConfigs
                        - AlterConfigs
                        - IdempotentWrite
                        - CreateTokens
                        - DescribeTokens
                        - TwoPhaseCommit
                        type: string
                      maxItems: 14
                      minItems: 1
                      type: array
                    permission:
                      description: Allow or Deny.
                      enum:
                      - Allow
                      - Deny
                      type: string
                    host:
                      description: IP address of the clients that the ACL applies to; `*` means all clients. Kafka 4.4 and
                        later also accept a range, such as `10.0.0.0/8`.
                      maxLength: 253
                      minLength: 1
                      type: string
                  required:
                  - resource
                  - operations
                  type: object
                  x-kubernetes-validations:
                  - message: name is required for Topic, Group, TransactionalId, DelegationToken and User, and not allowed
                      for Cluster
                    rule: 'self.resource == ''Cluster'' ? !has(self.name) : has(self.name)'
                maxItems: 200
                type: array
              adoptExisting:
                default: false
                description: 'Allows Sluice to take over a principal whose passwords (SCRAM), ACLs or quotas in Kafka were
                  created outside Sluice. Its password is replaced (except with `authentication: External`), so clients with
                  the old password can no longer connect. Its ACLs and quotas are replaced with those of this object. Without
                  this field, such a User reports `Conflict`. If the User has been applied to one Kafka cluster, a takeover
                  in another also requires `adoptIn`. Sluice''s own principal can''t be taken over.'
                type: boolean
              adoptIn:
                maxLength: 100
                minLength: 1
                type: string
                description: 'ID of the only Kafka cluster to which `adoptExisting` applies (`status.clusterId` of the MessagingCluster).
                  Default: the cluster that the User was last applied to. Set it to take over a principal after you point
                  the MessagingCluster to another Kafka cluster.'
              quotas:
                description: Kafka quotas for this user.
                properties:
                  producerByteRate:
                    minimum: 1
                    type: integer
                    description: Bytes per second that the user may produce to each broker.
                    format: int64
                  consumerByteRate:
                    minimum: 1
                    type: integer
                    description: Bytes per second that the user may fetch from each broker.
                    format: int64
                  requestPercentage:
                    minimum: 1
                    type: integer
                    description: Request processing time that the user may use on each broker, as a percentage of one thread.
                    format: int64
                type: object
              backpressure:
                description: Conditions under which ConsumerGroups may throttle this user.
                properties:
                  allowedNamespaces:
                    items:
                      maxLength: 63
                      minLength: 1
                      type: string
                    maxItems: 100
                    type: array
                    description: Other namespaces whose ConsumerGroups may slow this User; `*` means all. ConsumerGroups in
                      the User's own namespace may always slow it.
                  minBytesPerSecond:
                    minimum: 1024
                    type: integer
                    description: Bytes per second that this User may always write to each broker, even if a ConsumerGroup
                      specifies a lower `minBytesPerSecond`.
                    format: int64
                type: object
              keys:
                description: When the credentials are rotated. Each field overrides the same field in the cluster's `spec.keys.users`.
                  An external cluster needs `spec.keys`.
                properties:
                  passwordLifetime:
                    maxLength: 32
                    type: string
                    description: 'Age at which a password is replaced, such as `30d`. Default: only on request.'
                    x-kubernetes-validations:
                    - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                      message: 'a duration must consist of numbers with units, such as 7d, 1d12h, 2w or 7y. The units are
                        y (365 days), w, d, h, m (minutes), s and ms, and y, w and d need whole numbers. Write months in days:
                        183d for six months'
                  certificateLifetime:
                    maxLength: 32
                    type: string
                    description: Age at which a client certificate is rotated, such as `30d`. By default, Sluice only renews
                      it after about eight months, and the previous certificate remains valid until it expires.
                    x-kubernetes-validations:
                    - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                      message: 'a duration must consist of numbers with units, such as 7d, 1d12h, 2w or 7y. The units are
                        y (365 days), w, d, h, m (minutes), s and ms, and y, w and d need whole numbers. Write months in days:
                        183d for six months'
                  unusedFor:
                    maxLength: 32
                    type: string
                    description: 'After a rotation, the previous credentials become invalid once no client has been connected
                      with them for this long. On an external cluster, they remain valid until the next rotation. Default:
                      `1d`.'
                    x-kubernetes-validations:
                    - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                      message: 'a duration must consist of numbers with units, such as 7d, 1d12h, 2w or 7y. The units are
                        y (365 days), w, d, h, m (minutes), s and ms, and y, w and d need whole numbers. Write months in days:
                        183d for six months'
                  maxOverlap:
                    maxLength: 32
                    type: string
                    description: 'Maximum time for which the previous credentials remain valid after a rotation, even if clients
                      still use them. Default: no limit.'
                    x-kubernetes-validations:
                    - rule: self.matches('^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$')
                      message: 'a duration must consist of numbers with units, such as 7d, 1d12h, 2w or 7y. The units are
                        y (365 days), w, d, h, m (minutes), s and ms, and y, w and d need whole numbers. Write months in days:
                        183d for six months'
                  inMaintenanceWindows:
                    type: boolean
                    description: 'If true, credentials that reach their lifetime are rotated in one of the cluster''s `maintenanceWindows`.
                      Default: false.'
                type: object
                x-kubernetes-validations:
                - message: passwordLifetime has to be between 10m and 3650d, because clients need time to read a new password
                  rule: '!has(self.passwordLifetime) || !self.passwordLifetime.matches(''^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$'')
                    || (((self.passwordLifetime.contains(''y'') ? int(self.passwordLifetime.substring(0, self.passwordLifetime.indexOf(''y'')))
                    * 31536000000 : 0) + (self.passwordLifetime.contains(''w'') ? int(self.passwordLifetime.substring(self.passwordLifetime.indexOf(''y'')
                    + 1, self.passwordLifetime.indexOf(''w''))) * 604800000 : 0) + (self.passwordLifetime.contains(''d'')
                    ? int(self.passwordLifetime.substring((self.passwordLifetime.contains(''w'') ? self.passwordLifetime.indexOf(''w'')
                    : self.passwordLifetime.indexOf(''y'')) + 1, self.passwordLifetime.indexOf(''d''))) * 86400000 : 0) +
                    duration(self.passwordLifetime.substring((self.passwordLifetime.contains(''d'') ? self.passwordLifetime.indexOf(''d'')
                    : (self.passwordLifetime.contains(''w'') ? self.passwordLifetime.indexOf(''w'') : self.passwordLifetime.indexOf(''y'')))
                    + 1) + ''0s'').getMilliseconds()) >= 600000 && ((self.passwordLifetime.contains(''y'') ? int(self.passwordLifetime.substring(0,
                    self.passwordLifetime.indexOf(''y''))) * 31536000000 : 0) + (self.passwordLifetime.contains(''w'') ? int(self.passwordLifetime.substring(self.passwordLifetime.indexOf(''y'')
                    + 1, self.passwordLifetime.indexOf(''w''))) * 604800000 : 0) + (self.passwordLifetime.contains(''d'')
                    ? int(self.passwordLifetime.substring((self.passwordLifetime.contains(''w'') ? self.passwordLifetime.indexOf(''w'')
                    : self.passwordLifetime.indexOf(''y'')) + 1, self.passwordLifetime.indexOf(''d''))) * 86400000 : 0) +
                    duration(self.passwordLifetime.substring((self.passwordLifetime.contains(''d'') ? self.passwordLifetime.indexOf(''d'')
                    : (self.passwordLifetime.contains(''w'') ? self.passwordLifetime.indexOf(''w'') : self.passwordLifetime.indexOf(''y'')))
                    + 1) + ''0s'').getMilliseconds()) <= 315360000000)'
                - message: certificateLifetime has to be between 10m and 240d, because certificates are valid for a year and
                    are always renewed after eight months
                  rule: '!has(self.certificateLifetime) || !self.certificateLifetime.matches(''^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$'')
                    || (((self.certificateLifetime.contains(''y'') ? int(self.certificateLifetime.substring(0, self.certificateLifetime.indexOf(''y'')))
                    * 31536000000 : 0) + (self.certificateLifetime.contains(''w'') ? int(self.certificateLifetime.substring(self.certificateLifetime.indexOf(''y'')
                    + 1, self.certificateLifetime.indexOf(''w''))) * 604800000 : 0) + (self.certificateLifetime.contains(''d'')
                    ? int(self.certificateLifetime.substring((self.certificateLifetime.contains(''w'') ? self.certificateLifetime.indexOf(''w'')
                    : self.certificateLifetime.indexOf(''y'')) + 1, self.certificateLifetime.indexOf(''d''))) * 86400000 :
                    0) + duration(self.certificateLifetime.substring((self.certificateLifetime.contains(''d'') ? self.certificateLifetime.indexOf(''d'')
                    : (self.certificateLifetime.contains(''w'') ? self.certificateLifetime.indexOf(''w'') : self.certificateLifetime.indexOf(''y'')))
                    + 1) + ''0s'').getMilliseconds()) >= 600000 && ((self.certificateLifetime.contains(''y'') ? int(self.certificateLifetime.substring(0,
                    self.certificateLifetime.indexOf(''y''))) * 31536000000 : 0) + (self.certificateLifetime.contains(''w'')
                    ? int(self.certificateLifetime.substring(self.certificateLifetime.indexOf(''y'') + 1, self.certificateLifetime.indexOf(''w'')))
                    * 604800000 : 0) + (self.certificateLifetime.contains(''d'') ? int(self.certificateLifetime.substring((self.certificateLifetime.contains(''w'')
                    ? self.certificateLifetime.indexOf(''w'') : self.certificateLifetime.indexOf(''y'')) + 1, self.certificateLifetime.indexOf(''d'')))
                    * 86400000 : 0) + duration(self.certificateLifetime.substring((self.certificateLifetime.contains(''d'')
                    ? self.certificateLifetime.indexOf(''d'') : (self.certificateLifetime.contains(''w'') ? self.certificateLifetime.indexOf(''w'')
                    : self.certificateLifetime.indexOf(''y''))) + 1) + ''0s'').getMilliseconds()) <= 20736000000)'
                - message: unusedFor has to be between 10m and 3650d, because credentials have to remain valid while a client
                    restarts
                  rule: '!has(self.unusedFor) || !self.unusedFor.matches(''^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$'')
                    || (((self.unusedFor.contains(''y'') ? int(self.unusedFor.substring(0, self.unusedFor.indexOf(''y'')))
                    * 31536000000 : 0) + (self.unusedFor.contains(''w'') ? int(self.unusedFor.substring(self.unusedFor.indexOf(''y'')
                    + 1, self.unusedFor.indexOf(''w''))) * 604800000 : 0) + (self.unusedFor.contains(''d'') ? int(self.unusedFor.substring((self.unusedFor.contains(''w'')
                    ? self.unusedFor.indexOf(''w'') : self.unusedFor.indexOf(''y'')) + 1, self.unusedFor.indexOf(''d'')))
                    * 86400000 : 0) + duration(self.unusedFor.substring((self.unusedFor.contains(''d'') ? self.unusedFor.indexOf(''d'')
                    : (self.unusedFor.contains(''w'') ? self.unusedFor.indexOf(''w'') : self.unusedFor.indexOf(''y''))) +
                    1) + ''0s'').getMilliseconds()) >= 600000 && ((self.unusedFor.contains(''y'') ? int(self.unusedFor.substring(0,
                    self.unusedFor.indexOf(''y''))) * 31536000000 : 0) + (self.unusedFor.contains(''w'') ? int(self.unusedFor.substring(self.unusedFor.indexOf(''y'')
                    + 1, self.unusedFor.indexOf(''w''))) * 604800000 : 0) + (self.unusedFor.contains(''d'') ? int(self.unusedFor.substring((self.unusedFor.contains(''w'')
                    ? self.unusedFor.indexOf(''w'') : self.unusedFor.indexOf(''y'')) + 1, self.unusedFor.indexOf(''d'')))
                    * 86400000 : 0) + duration(self.unusedFor.substring((self.unusedFor.contains(''d'') ? self.unusedFor.indexOf(''d'')
                    : (self.unusedFor.contains(''w'') ? self.unusedFor.indexOf(''w'') : self.unusedFor.indexOf(''y''))) +
                    1) + ''0s'').getMilliseconds()) <= 315360000000)'
                - message: maxOverlap has to be between 1m and 3650d, because clients need time to switch. To invalidate credentials
                    immediately, run kubectl sluice revoke user
                  rule: '!has(self.maxOverlap) || !self.maxOverlap.matches(''^(([0-9]{1,7}d|([0-9]+(\\.[0-9]+)?(h|m|s|ms)))([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]{1,4}y([0-9]{1,3}w)?|[0-9]{1,5}w)([0-9]{1,4}d)?([0-9]{1,4}h)?)$'')
                    || (((self.maxOverlap.contains(''y'') ? int(self.maxOverlap.substring(0, self.maxOverlap.indexOf(''y'')))
                    * 31536000000 : 0) + (self.maxOverlap.contains(''w'') ? int(self.maxOverlap.substring(self.maxOverlap.indexOf(''y'')
                    + 1, self.maxOverlap.indexOf(''w''))) * 604800000 : 0) + (self.maxOverlap.contains(''d'') ? int(self.maxOverlap.substring((self.maxOverlap.contains(''w'')
                    ? self.maxOverlap.indexOf(''w'') : self.maxOverlap.indexOf(''y'')) + 1, self.maxOverlap.indexOf(''d'')))
                    * 86400000 : 0) + duration(self.maxOverlap.substring((self.maxOverlap.contains(''d'') ? self.maxOverlap.indexOf(''d'')
                    : (self.maxOverlap.contains(''w'') ? self.maxOverlap.indexOf(''w'') : self.maxOverlap.indexOf(''y'')))
                    + 1) + ''0s'').getMilliseconds()) >= 60000 && ((self.maxOverlap.contains(''y'') ? int(self.maxOverlap.substring(0,
                    self.maxOverlap.indexOf(''y''))) * 31536000000 : 0) + (self.maxOverlap.contains(''w'') ? int(self.maxOverlap.substring(self.maxOverlap.indexOf(''y'')
                    + 1, self.maxOverlap.indexOf(''w''))) * 604800000 : 0) + (self.maxOverlap.contains(''d'') ? int(self.maxOverlap.substring((self.maxOverlap.contains(''w'')
                    ? self.maxOverlap.indexOf(''w'') : self.maxOverlap.indexOf(''y'')) + 1, self.maxOverlap.indexOf(''d'')))
                    * 86400000 : 0) + duration(self.maxOverlap.substring((self.maxOverlap.contains(''d'') ? self.maxOverlap.indexOf(''d'')
                    : (self.maxOverlap.contains(''w'') ? self.maxOverlap.indexOf(''w'') : self.maxOverlap.indexOf(''y'')))
                    + 1) + ''0s'').getMilliseconds()) <= 315360000000)'
              secretName:
                maxLength: 253
                minLength: 1
                type: string
                description: 'Name of the Secret that receives credentials and client configurations. Default: `<name>-kafka`.'
              secretMountPath:
                maxLength: 200
                type: string
                description: Directory in which pods mount the Secret, such as `/etc/kafka-user`. If it is set, the Secret
                  also contains client configurations that refer to the mounted files by path.
                x-kubernetes-validations:
                - rule: self.matches('^(/[A-Za-z0-9._-]+)+/?$')
                  message: secretMountPath has to be an absolute path of letters, digits and the characters . _ - such as
                    /etc/kafka-user
              strimziKeys:
                description: 'Whether the Secret also has the keys that Strimzi writes: `sasl.jaas.config` for a password,
                  or `user.p12` and `user.password` for a certificate. If the cluster has `keys.clientsCa`, a User that is
                  created with this field also accepts existing certificates from that CA for its plain name.'
                type: boolean
              restartOnRotation:
                items:
                  maxLength: 270
                  type: string
                  x-kubernetes-validations:
                  - rule: self.matches('^(Deployment|StatefulSet|DaemonSet)/[a-z0-9]([a-z0-9.-]*[a-z0-9])?$')
                    message: use the form Deployment/NAME, StatefulSet/NAME or DaemonSet/NAME, with the name of a workload
                      in the User's namespace
                maxItems: 50
                type: array
                description: Workloads in this namespace, such as `Deployment/billing`, `StatefulSet/NAME` or `DaemonSet/NAME`.
                  Sluice restarts them one at a time when the credentials or trusted CAs in the Secret change. You need permission
                  to patch them.
                x-kubernetes-list-type: set
              restartWindows:
                items:
                  description: A recurring time in which Sluice may restart clients.
                  properties:
                    schedule:
                      description: When the window opens, as a cron expression (minute, hour, day of month, month, day of
                        week), such as `0 2 * * 6`.
                      maxLength: 100
                      type: string
                      x-kubernetes-validations:
                      - rule: self.matches('^[ \\t\\n\\f\\r]*([^ \\t\\n\\f\\r]+[ \\t\\n\\f\\r]+){4}[^ \\t\\n\\f\\r]+[ \\t\\n\\f\\r]*$')
                        message: 'schedule must be a cron expression with five fields: minute, hour, day of month, month,
                          day of week'
                    durationMinutes:
                      description: How long the window is open, in minutes.
                      maximum: 10080
                      minimum: 1
                      type: integer
                      format: int32
                    timeZone:
                      description: Time zone of `schedule` as an IANA name, such as `Europe/Berlin`.
                      maxLength: 64
                      minLength: 1
                      type: string
                  required:
                  - schedule
                  - durationMinutes
                  type: object
                maxItems: 20
                minItems: 1
                type: array
                description: 'Time windows in which the restarts for `restartOnRotation` may start. A restart doesn''t wait
                  if the client''s credentials become invalid before the next window. Default: any time.'
            required:
            - clusterRef
            type: object
            x-kubernetes-validations:
            - message: 'userName can''t be changed: create another User'
              rule: has(self.userName) == has(oldSelf.userName) && (!has(self.userName) || self.userName == oldSelf.userName)
            - message: 'userName can''t start with sluice-: such names are reserved for Sluice; choose another name'
              rule: '!has(self.userName) || !self.userName.startsWith(''sluice-'')'
            - message: 'userName is longer than 64 characters, or contains a character that isn''t allowed: use only letters,
                digits and the characters "." "_" "-" (with authentication: External, it can be the name of any principal)'
              rule: '!has(self.userName) || self.authentication == ''External'' || self.userName.matches(''^[a-zA-Z0-9._-]{1,64}$'')'
            - message: 'with authentication: External, Sluice has no credentials to rotate: remove spec.keys'
              rule: '!has(self.keys) || self.authentication != ''External'''
            - message: 'authentication: ServiceAccount and serviceAccountName have to be used together: set both or neither'
              rule: has(self.serviceAccountName) == (self.authentication == 'ServiceAccount')
            - message: 'authentication: OIDC and spec.subject have to be used together: set both or neither'
              rule: has(self.subject) == (self.authentication == 'OIDC')
            - message: 'the lifetime of tokens is set by their issuer: remove keys.passwordLifetime and keys.certificateLifetime'
              rule: '!(self.authentication in [''ServiceAccount'', ''OIDC'']) || !has(self.keys) || !(has(self.keys.passwordLifetime)
                || has(self.keys.certificateLifetime))'
            - message: 'with authentication: External, Sluice creates no Secret: remove restartOnRotation and secretMountPath'
              rule: '!(has(self.restartOnRotation) || has(self.secretMountPath)) || self.authentication != ''External'''
            - message: 'restartWindows has no effect without restartOnRotation: list workloads in restartOnRotation, or remove
                restartWindows'
              rule: '!has(self.restartWindows) || has(self.restartOnRotation)'
            - message: 'passwordSecretRef requires authentication: SCRAM-SHA-512. Change authentication, or remove passwordSecretRef'
              rule: '!has(self.passwordSecretRef) || self.authentication == ''SCRAM-SHA-512'''
            - message: 'Sluice never replaces the password in passwordSecretRef: remove keys.passwordLifetime'
              rule: '!has(self.passwordSecretRef) || !has(self.keys) || !has(self.keys.passwordLifetime)'
            - message: secretName and passwordSecretRef have to refer to different Secrets, because Sluice writes the first
                and only reads the second
              rule: '!has(self.passwordSecretRef) || !has(self.secretName) || self.secretName != self.passwordSecretRef.name'
            - message: 'adoptIn has no effect without adoptExisting: true: set both, or remove adoptIn'
              rule: '!has(self.adoptIn) || (has(self.adoptExisting) && self.adoptExisting)'
            - message: 'with authentication: None, the User has no credentials to rotate: remove spec.keys'
              rule: self.authentication != 'None' || !has(self.keys)
            - message: 'with authentication: None, Sluice creates no Secret: remove secretName, secretMountPath and restartOnRotation'
              rule: self.authentication != 'None' || !(has(self.secretName) || has(self.secretMountPath) || has(self.restartOnRotation))
            - message: 'with authentication: None, the listener names the User: remove spec.listener, and set user on the
                listener in the MessagingCluster'
              rule: self.authentication != 'None' || !has(self.listener)
            - message: 'strimziKeys requires authentication: TLS or SCRAM-SHA-512. Change authentication, or remove strimziKeys'
              rule: '!has(self.strimziKeys) || !self.strimziKeys || self.authentication in [''TLS'', ''SCRAM-SHA-512'']'
          status:
            description: Observed state of the user.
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
              userName:
                type: string
                description: Name of the principal in Kafka.
              clusterId:
                type: string
                description: ID of the Kafka cluster in which the principal exists.
              origin:
                description: 'Whether Sluice created the principal for this object (`Created`) or found it in Kafka (`Adopted`).
                  With `authentication: External`, an adopted principal keeps its ACLs and quotas when the object is deleted.
                  Missing if an earlier release of Sluice applied the object.'
                enum:
                - Created
                - Adopted
                type: string
              secretName:
                type: string
                description: Secret with credentials and client configurations.
              originalName:
                type: string
                description: Name that the User had before it was renamed. The default name of its Secret and the path of
                  its token are derived from this name, so that they remain the same for clients.
              certificateNotAfter:
                format: date-time
                type: string
                description: When the client certificate expires. It is renewed before that.
              slowed:
                description: The quota that limits this user's writes. Present only while ConsumerGroups throttle the user.
                properties:
                  bytesPerSecond:
                    description: Bytes per second that the User may write to each broker.
                    type: integer
                    format: int64
                  ownBytesPerSecond:
                    type: integer
                    description: The User's own `spec.quotas.producerByteRate`, which applies again when the User is no longer
                      slowed.
                    format: int64
                  loweredAt:
                    format: date-time
                    type: string
                    description: When Kafka accepted the latest reduction of the quota. Missing until Kafka has accepted it.
                required:
                - bytesPerSecond
                type: object
              login:
                description: The current login (the credentials in the Secret).
                properties:
                  name:
                    description: User name for SCRAM, or common name of the certificate.
                    type: string
                  since:
                    description: When the login's credentials were created.
                    format: date-time
                    type: string
                  rotateAt:
                    format: date-time
                    type: string
                    description: When Sluice will replace the login.
                required:
                - name
                - since
                type: object
              nextLogin:
                description: The login that is about to replace the one in the Secret.
                properties:
                  name:
                    description: Name of the login.
                    type: string
                  cause:
                    description: Why the login is being created.
                    enum:
                    - First
                    - Rotation
                    - Revocation
                    type: string
                  revoke:
                    type: string
                    description: Value of `sluice.dev/revoke` when Sluice began to create the login.
                  othersEnded:
                    type: boolean
                    description: True if all serving brokers have confirmed a revocation. Set only while the User is paused
                      or can't be applied.
                required:
                - name
                - cause
                type: object
              formerLogins:
                description: Logins that were replaced, and are still valid.
                items:
                  description: A login that was replaced, and is still valid.
                  properties:
                    name:
                      description: Name of the login.
                      type: string
                    replacedAt:
                      description: When the login was replaced.
                      format: date-time
                      type: string
                    renewed:
                      type: boolean
                      description: True if only renewals have replaced the login, so that it remains valid until its certificate
                        expires.
                    inUse:
                      type: boolean
                      description: Whether a broker has had a connection with this login in the last ten minutes. Missing
                        if that isn't known.
                    lastUsed:
                      format: date-time
                      type: string
                      description: When a connection with this login was last seen, to the minute.
                    lastClient:
                      type: string
                      description: Address of the client that was last connected with this login.
                    clients:
                      items:
                        description: A client that has used a previous login.
                        properties:
                          address:
                            description: The client's address, as brokers see it.
                            type: string
                          lastUsed:
                            description: When the client was last connected with this login, to the minute.
                            format: date-time
                            type: string
                        required:
                        - address
                        - lastUsed
                        type: object
                      type: array
                      description: Clients that were connected with this login within `keys.unusedFor`. Lists at most 20,
                        the most recent first. Missing on an external cluster.
                    moreClients:
                      type: boolean
                      description: True if brokers have seen more clients within `keys.unusedFor` than `clients` lists.
                    unused:
                      description: The time that counts towards `keys.unusedFor`. Missing while the login is in use, and on
                        an external cluster.
                      properties:
                        since:
                          description: Start of the period, to the minute. A broker forgets its clients when it restarts,
                            so each restart moves the start forward by the time that the broker hadn't reported yet.
                          format: date-time
                          type: string
                        checkedAt:
                          description: When all brokers last reported. Updated every half hour. If a broker starts more than
                            an hour after the last reports, the period begins again.
                          format: date-time
                          type: string
                      required:
                      - since
                      - checkedAt
                      type: object
                    members:
                      items:
                        description: A member that was in one of a User's groups when a principal was replaced, and still
                          is.
                        properties:
                          group:
                            description: The member's consumer group.
                            type: string
                          id:
                            description: The member's id.
                            type: string
                          host:
                            description: The member's address, as the broker sees it.
                            type: string
                        required:
                        - group
                        - id
                        - host
                        type: object
                      type: array
                      description: 'On an external cluster: at most 100 group members that haven''t been restarted since the
                        login was replaced. On such a cluster, Kafka shows no other sign that a login is in use.'
                    certificateNotAfter:
                      format: date-time
                      type: string
                      description: When the login's certificate expires.
                    endsAtLatest:
                      format: date-time
                      type: string
                      description: 'When the login stops being valid even if it is in use: after `maxOverlap`, or when its
                        certificate expires.'
                  required:
                  - name
                  - replacedAt
                  type: object
                type: array
              tokens:
                description: The tokens with which clients can log in as this user.
                properties:
                  subject:
                    description: Subject of the tokens.
                    type: string
                  audience:
                    description: Audience that the tokens have to be issued for.
                    type: string
                  listener:
                    description: Listener whose issuer signs the tokens.
                    type: string
                  notBefore:
                    format: date-time
                    type: string
                    description: Brokers refuse tokens that were issued before this time.
                required:
                - subject
                - audience
                - listener
                type: object
              tokensRevoke:
                type: string
                description: Value of `sluice.dev/revoke` for which tokens are being revoked. Present only until every broker
                  has confirmed the revocation.
              principals:
                description: 'On an external cluster, with `spec.keys` or after a revocation: the principals that have this
                  User''s ACLs and quotas.'
                items:
                  type: string
                type: array
              restarts:
                description: Workloads in `spec.restartOnRotation`.
                items:
                  description: A workload in `spec.restartOnRotation`.
                  properties:
                    workload:
                      description: Kind and name of the workload.
                      type: string
                    state:
                      description: 'State of the workload''s restart. `UpToDate`: no restart is due. `Manual`: Sluice doesn''t
                        restart the workload, so you have to.'
                      enum:
                      - UpToDate
                      - Waiting
                      - RollingOut
                      - Stuck
                      - Missing
                      - Manual
                      type: string
                    message:
                      type: string
                      description: What the workload is waiting for, or what you need to do.
                    credentials:
                      type: string
                      description: Digest of the user name and the certificates that Sluice last saw in the Secret. It includes
                        no password or private key.
                    login:
                      type: string
                      description: User name in the Secret when the workload was last up to date.
                    dueSince:
                      format: date-time
                      type: string
                      description: When Sluice detected the change to the Secret that requires a restart.
                    urgent:
                      type: boolean
                      description: True if the restart doesn't wait for the next window in `spec.restartWindows`, because
                        the pods would fail before then.
                    withheld:
                      type: boolean
                      description: True if Sluice doesn't restart the workload, because the person who revoked the credentials
                        isn't permitted to restart it.
                    attempts:
                      type: integer
                      description: How many times Sluice has started the pending restart.
                      format: int64
                    updatedPods:
                      type: integer
                      description: Number of pods that the rollout has replaced.
                      format: int64
                    progressAt:
                      format: date-time
                      type: string
                      description: When the rollout started, or last replaced a pod.
                    restartedAt:
                      format: date-time
                      type: string
                      description: When the last restart was rolled out.
                  required:
                  - workload
                  - state
                  type: object
                type: array
              rotate:
                type: string
                description: Last value of the annotation `sluice.dev/rotate` that Sluice has carried out.
              revoke:
                type: string
                description: Last value of the annotation `sluice.dev/revoke` that Sluice has carried out on every broker
                  that is available.
              revokedPasswords:
                description: Truncated hashes of revoked passwords, made with a slow, salted hash function. Sluice refuses
                  these passwords in `spec.passwordSecretRef`.
                items:
                  type: string
                type: array
              ignoredRequests:
                additionalProperties:
                  type: string
                type: object
                description: Rotation and revocation requests (annotations) that Sluice couldn't carry out when they were
                  made, for example because the cluster didn't support key rotation. They aren't carried out later.
              secretRepairs:
                type: integer
                description: Number of consecutive rotations that were needed because something else had changed or deleted
                  the Secret. Sluice stops after three.
                format: int64
            type: object
            default:
              observedGeneration: -1
        x-kubernetes-validations:
        - rule: '!has(oldSelf.spec.clusterRef) || self.spec.clusterRef == oldSelf.spec.clusterRef || (has(oldSelf.status)
            && has(oldSelf.status.conditions) && !has(oldSelf.status.userName) && !has(oldSelf.status.origin) && !has(oldSelf.status.secretName)
            && oldSelf.status.conditions.exists(c, c.type == ''Ready'' && c.reason == ''ClusterNotFound''))'
          message: 'clusterRef can''t be changed after Sluice has found the cluster: create another User'
          fieldPath: .spec.clusterRef
        - rule: has(self.spec.userName) || !self.metadata.name.startsWith('sluice-')
          message: 'metadata.name can''t start with sluice- unless spec.userName is set: such names are reserved for Sluice'
        - rule: has(self.spec.userName) || self.metadata.name.size() <= 64
          message: 'metadata.name is longer than the 64 characters that a certificate''s common name may have: set spec.userName'
    subresources:
      status: {}
    additionalPrinterColumns:
    - name: Cluster
      type: string
      jsonPath: .spec.clusterRef.name
    - name: Authentication
      type: string
      jsonPath: .spec.authentication
    - name: Secret
      type: string
      jsonPath: .status.secretName
    - name: User
      type: string
      jsonPath: .status.userName
      priority: 1
    - name: Slowed
      type: string
      jsonPath: .status.conditions[?(@.type=="Slowed")].reason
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
