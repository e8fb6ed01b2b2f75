# Generated from operator/sluice/api by `python -m sluice.api.generate`; do not edit.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: messagingclusters.sluice.dev
spec:
  group: sluice.dev
  names:
    kind: MessagingCluster
    listKind: MessagingClusterList
    plural: messagingclusters
    singular: messagingcluster
    shortNames:
    - smc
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
        description: Kafka nodes run by Sluice, or a Kafka that already exists.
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
            description: 'Desired state of a cluster: nodes run by Sluice, or an external cluster.'
            properties:
              version:
                type: string
                description: 'Kafka version: 4.3.1, 4.4.0. Default: the newest when the cluster is created, which the status
                  records.'
              image:
                minLength: 1
                type: string
                description: 'Broker image. Default: the operator''s image for this version. `version` has to be the Kafka
                  version in the image.'
              nodePools:
                items:
                  description: 'Nodes that are alike: same roles, storage, rack and resources.'
                  properties:
                    name:
                      description: Name of the pool; part of the names of its nodes.
                      maxLength: 20
                      type: string
                      x-kubernetes-validations:
                      - rule: self.matches('^[a-z]([a-z0-9-]{0,18}[a-z0-9])?$')
                        message: the name of a pool may have lower-case letters, digits and - only, has to start with a letter
                          and can't end with -
                    roles:
                      description: '`controller`, `broker` or both.'
                      items:
                        description: KRaft process roles.
                        enum:
                        - controller
                        - broker
                        type: string
                      maxItems: 2
                      minItems: 1
                      type: array
                      x-kubernetes-list-type: set
                    replicas:
                      description: Number of nodes.
                      maximum: 100
                      minimum: 1
                      type: integer
                      format: int32
                    storage:
                      description: Each node's volume.
                      properties:
                        size:
                          description: Size, as a Kubernetes quantity. Can be raised if the storage class allows it, but never
                            lowered.
                          maxLength: 30
                          type: string
                          x-kubernetes-validations:
                          - rule: self.matches('^[0-9]+(\\.[0-9]+)?(Ki|Mi|Gi|Ti|Pi|k|M|G|T|P)?$')
                            message: size has to be a Kubernetes quantity such as 100Gi, without a sign
                          - message: size has to be above zero
                            rule: '!isQuantity(self) || quantity(self).isGreaterThan(quantity(''0''))'
                        storageClassName:
                          maxLength: 253
                          minLength: 1
                          type: string
                          description: 'Storage class. Default: the Kubernetes cluster''s default class.'
                        encryption:
                          description: '`Required`: Sluice creates volumes only with a storage class that is known to encrypt
                            them, and reports volumes that aren''t known to be encrypted. Setting it restarts nothing.'
                          enum:
                          - Required
                          type: string
                      required:
                      - size
                      type: object
                      x-kubernetes-validations:
                      - message: 'storageClassName can''t be changed: Kubernetes has no way to move a volume. Add a pool with
                          the other class, and remove this one'
                        rule: has(self.storageClassName) == has(oldSelf.storageClassName) && (!has(self.storageClassName)
                          || self.storageClassName == oldSelf.storageClassName)
                    rack:
                      minLength: 1
                      type: string
                      description: Rack (zone) of these nodes. Kafka gets it as `broker.rack`, and the pods only run on Kubernetes
                        nodes whose label `rackTopologyKey` has this value.
                    rackTopologyKey:
                      default: topology.kubernetes.io/zone
                      description: Label of Kubernetes nodes that names the rack.
                      type: string
                    resources:
                      description: Requests and limits of the Kafka container.
                      properties:
                        requests:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                          description: What is reserved, by resource, such as `cpu`.
                        limits:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                          description: What may not be exceeded, by resource.
                      type: object
                    jvm:
                      description: The Java virtual machine.
                      properties:
                        heap:
                          maxLength: 11
                          type: string
                          description: 'Heap size (-Xms and -Xmx), such as `2g`. Default: half of the memory limit, at most
                            6 GiB.'
                          x-kubernetes-validations:
                          - rule: self.matches('^[1-9][0-9]{0,9}[kKmMgG]$')
                            message: heap has to be a number and k, m or g, such as 2g
                        options:
                          description: Further options of `java`, one word each.
                          items:
                            maxLength: 1000
                            type: string
                            x-kubernetes-validations:
                            - rule: self.matches('^[^ \\t\\r\\n]+$')
                              message: an option of java is one word, without spaces or line breaks
                          maxItems: 50
                          type: array
                      type: object
                    template:
                      description: Replaces `spec.template` for this pool.
                      properties:
                        labels:
                          additionalProperties:
                            type: string
                          description: Further labels.
                          type: object
                        annotations:
                          additionalProperties:
                            type: string
                          description: Further annotations.
                          type: object
                        nodeSelector:
                          additionalProperties:
                            type: string
                          description: Labels that a Kubernetes node must have.
                          type: object
                        tolerations:
                          description: Tolerations.
                          items:
                            description: A taint that pods tolerate.
                            properties:
                              key:
                                type: string
                                description: Key of the taint; all if empty.
                              operator:
                                type: string
                                description: How key and value are compared; `Equal` unless set.
                              value:
                                type: string
                                description: Value of the taint.
                              effect:
                                type: string
                                description: Effect of the taint; all if empty.
                              tolerationSeconds:
                                type: integer
                                description: Seconds for which `NoExecute` is tolerated; forever unless set.
                                format: int64
                            type: object
                          type: array
                        affinity:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                          description: Affinity. For Kafka nodes it replaces Sluice's default, which spreads them over hosts.
                        topologySpreadConstraints:
                          description: Topology spread constraints.
                          items:
                            description: Constraint on the spread of pods over Kubernetes nodes.
                            properties:
                              maxSkew:
                                description: How unevenly pods may be spread.
                                type: integer
                                format: int64
                              topologyKey:
                                description: Label of Kubernetes nodes over whose values pods are spread.
                                type: string
                              whenUnsatisfiable:
                                description: '`DoNotSchedule` or `ScheduleAnyway`.'
                                type: string
                              labelSelector:
                                description: Pods that are counted.
                                properties:
                                  matchLabels:
                                    additionalProperties:
                                      type: string
                                    description: Labels with these values.
                                    type: object
                                  matchExpressions:
                                    description: Further conditions, all of which have to hold.
                                    items:
                                      description: A condition on one label.
                                      properties:
                                        key:
                                          description: Label.
                                          type: string
                                        operator:
                                          description: '`In`, `NotIn`, `Exists` or `DoesNotExist`.'
                                          type: string
                                        values:
                                          description: Values for `In` and `NotIn`.
                                          items:
                                            type: string
                                          type: array
                                      required: &id011
                                      - key
                                      - operator
                                      type: object
                                    type: array
                                type: object
                              matchLabelKeys:
                                description: Labels whose values the counted pods share with the pod.
                                items:
                                  type: string
                                type: array
                              minDomains:
                                type: integer
                                description: Minimum number of values over which pods are spread.
                                format: int64
                              nodeAffinityPolicy:
                                type: string
                                description: '`Honor` or `Ignore` node affinity.'
                              nodeTaintsPolicy:
                                type: string
                                description: '`Honor` or `Ignore` taints.'
                            required: &id012
                            - maxSkew
                            - topologyKey
                            - whenUnsatisfiable
                            type: object
                          type: array
                        imagePullSecrets:
                          description: Names of Secrets for pulling the image.
                          items:
                            type: string
                          type: array
                        priorityClassName:
                          type: string
                          description: Priority class.
                        serviceAccountName:
                          maxLength: 253
                          minLength: 1
                          type: string
                          description: ServiceAccount of the pods, such as one with a cloud identity.
                        securityContext:
                          description: Security context of the pods. Fields that aren't set keep Sluice's values.
                          properties:
                            runAsNonRoot:
                              type: boolean
                              description: '`true`; Sluice runs nothing as root.'
                            runAsUser:
                              maximum: 2147483647
                              minimum: 1
                              type: integer
                              description: User that runs the containers, and owns the files on the volumes; 1001 unless set.
                                OpenShift may require one from the namespace's range.
                              format: int32
                            runAsGroup:
                              maximum: 2147483647
                              minimum: 0
                              type: integer
                              description: Group of the user that runs the containers; 1001 unless set.
                              format: int32
                            fsGroup:
                              maximum: 2147483647
                              minimum: 0
                              type: integer
                              description: Group that the volumes belong to; 1001 unless set.
                              format: int32
                            fsGroupChangePolicy:
                              type: string
                              description: When Kubernetes gives the files on the volumes to the group in `fsGroup`; `OnRootMismatch`
                                unless set.
                            supplementalGroups:
                              items:
                                type: integer
                                format: int64
                              type: array
                              description: Further groups.
                            supplementalGroupsPolicy:
                              type: string
                              description: Whether the groups that the image defines for the user apply as well.
                            appArmorProfile:
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                              description: AppArmor profile.
                            seLinuxOptions:
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                              description: SELinux labels.
                            seLinuxChangePolicy:
                              type: string
                              description: How volumes get their SELinux labels.
                            seccompProfile:
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                              description: Seccomp profile; `RuntimeDefault` unless set.
                            sysctls:
                              items:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                              type: array
                              description: Kernel parameters of the pod.
                          type: object
                          x-kubernetes-validations:
                          - &id013
                            message: 'runAsNonRoot has to be true: Sluice runs nothing as root. A sidecar that needs root
                              can set it in its own securityContext'
                            rule: '!has(self.runAsNonRoot) || self.runAsNonRoot'
                        containerSecurityContext:
                          description: Security context of the container that Sluice runs. Fields that aren't set keep Sluice's
                            values.
                          properties:
                            allowPrivilegeEscalation:
                              type: boolean
                              description: Whether it may gain privileges; `false` unless set.
                            capabilities:
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                              description: Capabilities; all are dropped unless set.
                            privileged:
                              type: boolean
                              description: '`false`; Sluice runs nothing privileged.'
                            procMount:
                              type: string
                              description: How `/proc` is mounted.
                            readOnlyRootFilesystem:
                              type: boolean
                              description: Whether the image's files can't be written; `true` unless set.
                            runAsNonRoot:
                              type: boolean
                              description: '`true`; Sluice runs nothing as root.'
                            runAsUser:
                              type: integer
                              description: Set it in `securityContext` of the template instead.
                              format: int64
                            runAsGroup:
                              type: integer
                              description: Set it in `securityContext` of the template instead.
                              format: int64
                            appArmorProfile:
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                              description: AppArmor profile.
                            seLinuxOptions:
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                              description: SELinux labels.
                            seccompProfile:
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                              description: 'Seccomp profile. Default: the pod''s.'
                          type: object
                          x-kubernetes-validations:
                          - &id014
                            message: 'the user and the group are the pod''s: set them in template.securityContext, and leave
                              them out here'
                            rule: '!has(self.runAsUser) && !has(self.runAsGroup)'
                          - &id015
                            message: 'this container never runs as root or privileged: leave out runAsNonRoot and privileged,
                              or set runAsNonRoot: true and privileged: false'
                            rule: (!has(self.runAsNonRoot) || self.runAsNonRoot) && (!has(self.privileged) || !self.privileged)
                        env:
                          description: 'Environment variables of Kafka''s container. `jvm.options` may refer to them: `$(NAME)`.'
                          items:
                            description: An environment variable.
                            properties:
                              name:
                                description: Name of the variable.
                                maxLength: 128
                                minLength: 1
                                type: string
                              value:
                                type: string
                                description: Value; `$(OTHER)` is replaced by the value of a variable further up.
                              valueFrom:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                                description: 'Source of the value: `secretKeyRef`, `configMapKeyRef`, `fieldRef` or `resourceFieldRef`.'
                            required: &id001
                            - name
                            type: object
                          maxItems: 100
                          type: array
                          x-kubernetes-list-map-keys: &id016
                          - name
                          x-kubernetes-list-type: map
                          x-kubernetes-validations:
                          - &id017
                            message: 'NODE_ID, PATH, PROCESS_ROLES and variables that begin with KAFKA_ or SLUICE_ are Sluice''s:
                              leave them out of env. The heap is set in jvm.heap, options of java in jvm.options, Kafka''s
                              configuration in spec.config'
                            rule: self.all(v, !(v.name in ['NODE_ID', 'PATH', 'PROCESS_ROLES']) && !['KAFKA_', 'SLUICE_'].exists(p,
                              v.name.startsWith(p)))
                        volumes:
                          description: Further volumes.
                          items:
                            description: A volume of the pod.
                            properties:
                              name:
                                description: Name of the volume, for `volumeMounts`.
                                maxLength: 63
                                minLength: 1
                                type: string
                              configMap:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                                description: Files from a ConfigMap.
                              secret:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                                description: Files from a Secret.
                              projected:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                                description: Files from several sources, such as a token of the service account.
                              csi:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                                description: A volume of a CSI driver, such as that of a secret store.
                              emptyDir:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                                description: An empty folder that is deleted with the pod.
                              persistentVolumeClaim:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                                description: An existing PersistentVolumeClaim; every node of the pool mounts the same.
                              ephemeral:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                                description: A volume that is created and deleted with the pod.
                              downwardAPI:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                                description: Files with facts about the pod.
                              image:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                                description: Files of an image, such as a Java agent.
                              nfs:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                                description: A folder of an NFS server.
                            required: &id018
                            - name
                            type: object
                            x-kubernetes-validations:
                            - &id019
                              fieldPath: .name
                              message: 'the volume names config, data, identity, tls, tmp, and names that begin with sluice-,
                                are reserved for Sluice: choose another name'
                              rule: '!(self.name in [''config'', ''data'', ''identity'', ''tls'', ''tmp'']) && !self.name.startsWith(''sluice-'')'
                            - &id020
                              message: 'a volume needs exactly one source: configMap, csi, downwardAPI, emptyDir, ephemeral,
                                image, nfs, persistentVolumeClaim, projected, secret. Others, such as hostPath, aren''t possible
                                here'
                              rule: '[has(self.configMap), has(self.csi), has(self.downwardAPI), has(self.emptyDir), has(self.ephemeral),
                                has(self.image), has(self.nfs), has(self.persistentVolumeClaim), has(self.projected), has(self.secret)].filter(s,
                                s).size() == 1'
                          maxItems: 30
                          type: array
                          x-kubernetes-list-map-keys: &id021
                          - name
                          x-kubernetes-list-type: map
                        volumeMounts:
                          description: Where Kafka's container mounts the volumes in `volumes`.
                          items:
                            description: Mount of a volume in Kafka's container.
                            properties:
                              name:
                                description: Name of a volume in `volumes`.
                                maxLength: 63
                                minLength: 1
                                type: string
                              mountPath:
                                description: Path in the container.
                                maxLength: 1024
                                minLength: 1
                                type: string
                              subPath:
                                type: string
                                description: Path in the volume, if not all of it is mounted.
                              subPathExpr:
                                type: string
                                description: 'Path in the volume, with variables: `$(POD_NAME)`.'
                              readOnly:
                                type: boolean
                                description: Whether the container can't write to it.
                              recursiveReadOnly:
                                type: string
                                description: Whether volumes mounted below it are read-only, too.
                              mountPropagation:
                                type: string
                                description: Whether later mounts are passed on.
                            required: &id022
                            - name
                            - mountPath
                            type: object
                            x-kubernetes-validations:
                            - &id023
                              fieldPath: .name
                              message: 'the volumes config, data, identity, tls, tmp hold Kafka''s data and keys, so only
                                Sluice mounts them: mount a volume of template.volumes'
                              rule: '!(self.name in [''config'', ''data'', ''identity'', ''tls'', ''tmp'']) && !self.name.startsWith(''sluice-'')'
                            - &id024
                              fieldPath: .mountPath
                              message: mountPath has to begin with /, and can't have //, /./ or /../ in it
                              rule: self.mountPath.matches('^(/[^/]+)+/?$') && !self.mountPath.matches('/[.][.]?(/|$)') ||
                                self.mountPath == '/'
                            - &id025
                              fieldPath: .mountPath
                              message: 'Kafka needs what it has at /dev/termination-log, /etc/kafka, /opt/kafka, /tmp, /var/lib/kafka:
                                mountPath can''t be one of these, nor above or below one; choose another path, such as /mnt/…'
                              rule: '[''/dev/termination-log/'', ''/etc/kafka/'', ''/opt/kafka/'', ''/tmp/'', ''/var/lib/kafka/''].all(taken,
                                !taken.startsWith((self.mountPath.endsWith(''/'') ? self.mountPath : self.mountPath + ''/''))
                                && !(self.mountPath.endsWith(''/'') ? self.mountPath : self.mountPath + ''/'').startsWith(taken))'
                          maxItems: 20
                          type: array
                          x-kubernetes-list-map-keys: &id026
                          - mountPath
                          x-kubernetes-list-type: map
                        sidecars:
                          description: Containers beside Kafka. Kafka serves clients, and Sluice restarts nodes, whether they
                            run or not.
                          items:
                            description: A container beside Kafka, or before it.
                            properties:
                              name:
                                description: Name of the container.
                                maxLength: 63
                                minLength: 1
                                type: string
                              image:
                                description: Image.
                                minLength: 1
                                type: string
                              imagePullPolicy:
                                type: string
                                description: When the image is pulled.
                              command:
                                items:
                                  type: string
                                type: array
                                description: Command, in the place of the image's.
                              args:
                                items:
                                  type: string
                                type: array
                                description: Arguments of the command.
                              workingDir:
                                type: string
                                description: Folder in which the command runs.
                              env:
                                items:
                                  description: An environment variable.
                                  properties:
                                    name:
                                      description: Name of the variable.
                                      maxLength: 128
                                      minLength: 1
                                      type: string
                                    value:
                                      type: string
                                      description: Value; `$(OTHER)` is replaced by the value of a variable further up.
                                    valueFrom:
                                      type: object
                                      x-kubernetes-preserve-unknown-fields: true
                                      description: 'Source of the value: `secretKeyRef`, `configMapKeyRef`, `fieldRef` or
                                        `resourceFieldRef`.'
                                  required: *id001
                                  type: object
                                maxItems: 100
                                type: array
                                description: Environment variables.
                                x-kubernetes-list-map-keys: &id002
                                - name
                                x-kubernetes-list-type: map
                              envFrom:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                maxItems: 100
                                type: array
                                description: ConfigMaps and Secrets whose keys are variables.
                              ports:
                                items:
                                  description: A port of a container.
                                  properties:
                                    containerPort:
                                      description: Number of the port.
                                      maximum: 65535
                                      minimum: 1
                                      type: integer
                                      format: int32
                                    name:
                                      maxLength: 15
                                      minLength: 1
                                      type: string
                                      description: Name of the port.
                                    protocol:
                                      type: string
                                      description: '`TCP` unless set, `UDP` or `SCTP`.'
                                  required: &id003
                                  - containerPort
                                  type: object
                                  x-kubernetes-validations:
                                  - &id004
                                    fieldPath: .containerPort
                                    message: 'all containers of a pod share its ports, and Kafka uses 9090, 9091, 9404: choose
                                      another port'
                                    rule: '!(self.containerPort in [9090, 9091, 9404])'
                                  - &id005
                                    fieldPath: .name
                                    message: 'Services find Kafka by the port names controller, metrics, replication and client-…:
                                      choose another name'
                                    rule: '!has(self.name) || !(self.name in [''controller'', ''metrics'', ''replication'']
                                      || self.name.startsWith(''client-''))'
                                maxItems: 10
                                type: array
                                description: Ports.
                              resources:
                                description: Requests and limits.
                                properties:
                                  requests:
                                    type: object
                                    x-kubernetes-preserve-unknown-fields: true
                                    description: What is reserved, by resource, such as `cpu`.
                                  limits:
                                    type: object
                                    x-kubernetes-preserve-unknown-fields: true
                                    description: What may not be exceeded, by resource.
                                type: object
                              volumeMounts:
                                items:
                                  description: Mount of a volume in a container.
                                  properties:
                                    name:
                                      description: Name of a volume in `volumes`.
                                      maxLength: 63
                                      minLength: 1
                                      type: string
                                    mountPath:
                                      description: Path in the container.
                                      maxLength: 1024
                                      minLength: 1
                                      type: string
                                    subPath:
                                      type: string
                                      description: Path in the volume, if not all of it is mounted.
                                    subPathExpr:
                                      type: string
                                      description: 'Path in the volume, with variables: `$(POD_NAME)`.'
                                    readOnly:
                                      type: boolean
                                      description: Whether the container can't write to it.
                                    recursiveReadOnly:
                                      type: string
                                      description: Whether volumes mounted below it are read-only, too.
                                    mountPropagation:
                                      type: string
                                      description: Whether later mounts are passed on.
                                  required: &id006
                                  - name
                                  - mountPath
                                  type: object
                                  x-kubernetes-validations:
                                  - &id007
                                    fieldPath: .name
                                    message: 'the volumes config, data, identity, tls, tmp hold Kafka''s data and keys, so
                                      only Sluice mounts them: mount a volume of template.volumes'
                                    rule: '!(self.name in [''config'', ''data'', ''identity'', ''tls'', ''tmp'']) && !self.name.startsWith(''sluice-'')'
                                maxItems: 20
                                type: array
                                description: Mounted volumes.
                                x-kubernetes-list-map-keys: &id008
                                - mountPath
                                x-kubernetes-list-type: map
                              lifecycle:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                                description: What runs after its start and before its end.
                              livenessProbe:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                                description: When Kubernetes restarts the container.
                              readinessProbe:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                                description: How Kubernetes finds out that the container is ready. Kafka serves clients even
                                  if it isn't.
                              startupProbe:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                                description: How Kubernetes finds out that the container has started.
                              restartPolicy:
                                type: string
                                description: '`Always` makes an init container a sidecar that starts before Kafka and ends
                                  after it.'
                              securityContext:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                                description: Security context. Without it, the container has no capabilities and can't gain
                                  privileges, as the Pod Security Standard `restricted` wants it.
                              terminationMessagePolicy:
                                type: string
                                description: '`FallbackToLogsOnError` shows the end of its log in the pod''s status.'
                            required: &id009
                            - name
                            - image
                            type: object
                            x-kubernetes-validations:
                            - &id010
                              fieldPath: .name
                              message: 'the container name kafka, and names that begin with sluice-, are reserved for Sluice:
                                choose another name'
                              rule: self.name != 'kafka' && !self.name.startsWith('sluice-')
                          maxItems: 5
                          type: array
                          x-kubernetes-list-map-keys: &id027
                          - name
                          x-kubernetes-list-type: map
                        initContainers:
                          description: Containers that run one after the other before Kafka starts.
                          items:
                            description: A container beside Kafka, or before it.
                            properties:
                              name:
                                description: Name of the container.
                                maxLength: 63
                                minLength: 1
                                type: string
                              image:
                                description: Image.
                                minLength: 1
                                type: string
                              imagePullPolicy:
                                type: string
                                description: When the image is pulled.
                              command:
                                items:
                                  type: string
                                type: array
                                description: Command, in the place of the image's.
                              args:
                                items:
                                  type: string
                                type: array
                                description: Arguments of the command.
                              workingDir:
                                type: string
                                description: Folder in which the command runs.
                              env:
                                items:
                                  description: An environment variable.
                                  properties:
                                    name:
                                      description: Name of the variable.
                                      maxLength: 128
                                      minLength: 1
                                      type: string
                                    value:
                                      type: string
                                      description: Value; `$(OTHER)` is replaced by the value of a variable further up.
                                    valueFrom:
                                      type: object
                                      x-kubernetes-preserve-unknown-fields: true
                                      description: 'Source of the value: `secretKeyRef`, `configMapKeyRef`, `fieldRef` or
                                        `resourceFieldRef`.'
                                  required: *id001
                                  type: object
                                maxItems: 100
                                type: array
                                description: Environment variables.
                                x-kubernetes-list-map-keys: *id002
                                x-kubernetes-list-type: map
                              envFrom:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                maxItems: 100
                                type: array
                                description: ConfigMaps and Secrets whose keys are variables.
                              ports:
                                items:
                                  description: A port of a container.
                                  properties:
                                    containerPort:
                                      description: Number of the port.
                                      maximum: 65535
                                      minimum: 1
                                      type: integer
                                      format: int32
                                    name:
                                      maxLength: 15
                                      minLength: 1
                                      type: string
                                      description: Name of the port.
                                    protocol:
                                      type: string
                                      description: '`TCP` unless set, `UDP` or `SCTP`.'
                                  required: *id003
                                  type: object
                                  x-kubernetes-validations:
                                  - *id004
                                  - *id005
                                maxItems: 10
                                type: array
                                description: Ports.
                              resources:
                                description: Requests and limits.
                                properties:
                                  requests:
                                    type: object
                                    x-kubernetes-preserve-unknown-fields: true
                                    description: What is reserved, by resource, such as `cpu`.
                                  limits:
                                    type: object
                                    x-kubernetes-preserve-unknown-fields: true
                                    description: What may not be exceeded, by resource.
                                type: object
                              volumeMounts:
                                items:
                                  description: Mount of a volume in a container.
                                  properties:
                                    name:
                                      description: Name of a volume in `volumes`.
                                      maxLength: 63
                                      minLength: 1
                                      type: string
                                    mountPath:
                                      description: Path in the container.
                                      maxLength: 1024
                                      minLength: 1
                                      type: string
                                    subPath:
                                      type: string
                                      description: Path in the volume, if not all of it is mounted.
                                    subPathExpr:
                                      type: string
                                      description: 'Path in the volume, with variables: `$(POD_NAME)`.'
                                    readOnly:
                                      type: boolean
                                      description: Whether the container can't write to it.
                                    recursiveReadOnly:
                                      type: string
                                      description: Whether volumes mounted below it are read-only, too.
                                    mountPropagation:
                                      type: string
                                      description: Whether later mounts are passed on.
                                  required: *id006
                                  type: object
                                  x-kubernetes-validations:
                                  - *id007
                                maxItems: 20
                                type: array
                                description: Mounted volumes.
                                x-kubernetes-list-map-keys: *id008
                                x-kubernetes-list-type: map
                              lifecycle:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                                description: What runs after its start and before its end.
                              livenessProbe:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                                description: When Kubernetes restarts the container.
                              readinessProbe:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                                description: How Kubernetes finds out that the container is ready. Kafka serves clients even
                                  if it isn't.
                              startupProbe:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                                description: How Kubernetes finds out that the container has started.
                              restartPolicy:
                                type: string
                                description: '`Always` makes an init container a sidecar that starts before Kafka and ends
                                  after it.'
                              securityContext:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                                description: Security context. Without it, the container has no capabilities and can't gain
                                  privileges, as the Pod Security Standard `restricted` wants it.
                              terminationMessagePolicy:
                                type: string
                                description: '`FallbackToLogsOnError` shows the end of its log in the pod''s status.'
                            required: *id009
                            type: object
                            x-kubernetes-validations:
                            - *id010
                          maxItems: 5
                          type: array
                          x-kubernetes-list-map-keys: &id028
                          - name
                          x-kubernetes-list-type: map
                        automountServiceAccountToken:
                          type: boolean
                          description: Whether the pods get a token for the Kubernetes API, which Vault's agent needs, for
                            example. They get none unless set.
                      type: object
                      x-kubernetes-validations:
                      - &id029
                        message: 'volumeMounts names a volume that isn''t in volumes of the same template: add it there'
                        rule: '!has(self.volumeMounts) || self.volumeMounts.all(m, has(self.volumes) && self.volumes.exists(v,
                          v.name == m.name))'
                      - &id030
                        message: 'a container of sidecars mounts a volume that isn''t in volumes of the same template: add
                          it there'
                        rule: '!has(self.sidecars) || self.sidecars.all(c, !has(c.volumeMounts) || c.volumeMounts.all(m, has(self.volumes)
                          && self.volumes.exists(v, v.name == m.name)))'
                      - &id031
                        message: 'a container of initContainers mounts a volume that isn''t in volumes of the same template:
                          add it there'
                        rule: '!has(self.initContainers) || self.initContainers.all(c, !has(c.volumeMounts) || c.volumeMounts.all(m,
                          has(self.volumes) && self.volumes.exists(v, v.name == m.name)))'
                      - &id032
                        message: 'a container in sidecars has the same name as one in initContainers: choose another name'
                        rule: '!has(self.sidecars) || !has(self.initContainers) || self.sidecars.all(c, !self.initContainers.exists(i,
                          i.name == c.name))'
                    terminationGracePeriodSeconds:
                      maximum: 7200
                      minimum: 45
                      type: integer
                      description: Seconds that a node has to stop before Kubernetes kills it, and to check its logs when
                        it starts. 45 unless set; brokers with thousands of partitions may need more.
                      format: int32
                  required:
                  - name
                  - roles
                  - replicas
                  - storage
                  type: object
                  x-kubernetes-validations:
                  - message: 'roles of a pool can''t be changed: add another pool'
                    rule: self.roles == oldSelf.roles
                maxItems: 20
                minItems: 1
                type: array
                description: Nodes that Sluice runs.
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              external:
                description: A Kafka that already exists.
                properties:
                  bootstrapServers:
                    description: '`host:port` of some brokers.'
                    items:
                      maxLength: 300
                      minLength: 1
                      type: string
                    maxItems: 50
                    minItems: 1
                    type: array
                  tls:
                    description: Encrypt connections. Without this field, they are plain text.
                    properties:
                      caSecretRef:
                        description: 'PEM certificates to trust. Default: those of the system.'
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
                        required: &id033
                        - name
                        - key
                        type: object
                    type: object
                  authentication:
                    description: Credentials; none if left out.
                    properties:
                      type:
                        description: Mechanism.
                        enum:
                        - TLS
                        - SCRAM-SHA-512
                        - SCRAM-SHA-256
                        - PLAIN
                        type: string
                      secretName:
                        description: Secret with `username` and `password`, or with `tls.crt` and `tls.key` for TLS. The Secret
                          of a Strimzi KafkaUser works as it is.
                        minLength: 1
                        type: string
                    required:
                    - type
                    - secretName
                    type: object
                  readOnly:
                    description: 'Only read from this Kafka. Sluice changes nothing in it: no topic, configuration, ACL, quota,
                      credential or position. The condition `Ready` of objects that refer to the cluster says what Sluice
                      would change.'
                    type: boolean
                required:
                - bootstrapServers
                type: object
                x-kubernetes-validations:
                - message: 'authentication by TLS needs external.tls: clients can''t show a certificate without encryption
                    (tls: {} trusts the system''s authorities)'
                  rule: '!has(self.authentication) || self.authentication.type != ''TLS'' || has(self.tls)'
                - message: 'PLAIN sends the password as it is: set external.tls too (tls: {} trusts the system''s CAs), or
                    use SCRAM'
                  rule: '!has(self.authentication) || self.authentication.type != ''PLAIN'' || has(self.tls)'
              config:
                additionalProperties:
                  maxLength: 32768
                  x-kubernetes-int-or-string: true
                description: Broker configuration as in Kafka's documentation; values are strings. Dynamic settings are changed
                  without a restart, others with a rolling restart. (`log.retention.hours` and `.minutes` are set as `log.retention.ms`,
                  which is dynamic.)
                maxProperties: 500
                type: object
                x-kubernetes-validations:
                - message: 'config has an empty key: give it the name of a Kafka configuration'
                  rule: '!('''' in self)'
                - message: 'config has a key with a character that no Kafka configuration has: use only letters, digits and
                    the characters "." "_" "-"'
                  rule: self.all(k, k == '' || k.matches('^[a-zA-Z0-9._-]+$'))
                - message: 'config has a key that the operator owns: leave out advertised.listeners, allow.everyone.if.no.acl.found,
                    authorizer.class.name, auto.include.jmx.reporter, broker.id, broker.rack, cluster.id, early.start.listeners,
                    kafka.metrics.reporters, listeners, log.dir, log.dirs, metadata.log.dir, metric.reporters, node.id, principal.builder.class,
                    process.roles, security.inter.broker.protocol, security.providers, super.users, unclean.leader.election.enable
                    and all keys that start with controller., inter.broker., listener., prometheus.metrics.reporter., sasl.,
                    ssl., zookeeper. (listeners, storage, racks and authentication have fields of their own; to accept the
                    loss of a partition''s records, use failover.uncleanElection)'
                  rule: self.all(k, !(k in ['advertised.listeners', 'allow.everyone.if.no.acl.found', 'authorizer.class.name',
                    'auto.include.jmx.reporter', 'broker.id', 'broker.rack', 'cluster.id', 'early.start.listeners', 'kafka.metrics.reporters',
                    'listeners', 'log.dir', 'log.dirs', 'metadata.log.dir', 'metric.reporters', 'node.id', 'principal.builder.class',
                    'process.roles', 'security.inter.broker.protocol', 'security.providers', 'super.users', 'unclean.leader.election.enable'])
                    && !k.startsWith('controller.') && !k.startsWith('inter.broker.') && !k.startsWith('listener.') && !k.startsWith('prometheus.metrics.reporter.')
                    && !k.startsWith('sasl.') && !k.startsWith('ssl.') && !k.startsWith('zookeeper.'))
              allowShorterRetention:
                additionalProperties:
                  maxLength: 32768
                  x-kubernetes-int-or-string: true
                description: Consent to values of `log.retention.ms` (or `.minutes`, `.hours`), `log.retention.bytes` and
                  `log.cleanup.policy` that make Kafka delete records at once and permanently. This concerns topics that were
                  ever written to and have no such setting of their own. The consent is for exactly these values, and for
                  no later ones.
                maxProperties: 5
                type: object
                x-kubernetes-validations:
                - message: 'allowShorterRetention is for log.retention.ms, .minutes, .hours and .bytes and log.cleanup.policy
                    only: other configuration needs no consent'
                  rule: self.all(k, k in ['log.cleanup.policy', 'log.retention.bytes', 'log.retention.hours', 'log.retention.minutes',
                    'log.retention.ms'])
              listeners:
                default:
                - name: tls
                  port: 9093
                  type: ClusterIP
                  authentication: TLS
                description: Where clients connect.
                items:
                  description: An address at which clients reach the brokers; always encrypted.
                  properties:
                    name:
                      description: Name of the listener.
                      maxLength: 11
                      type: string
                      x-kubernetes-validations:
                      - rule: self.matches('^[a-z][a-z0-9]{0,10}$')
                        message: the name of a listener may have lower-case letters and digits only, and has to start with
                          a letter
                    port:
                      description: Port in the pods. 9090 and 9091 are reserved for Sluice, and 9404 for the nodes' metrics.
                      maximum: 65535
                      minimum: 9092
                      type: integer
                      x-kubernetes-validations:
                      - message: 'port 9404 is where Kafka nodes serve their metrics: choose another one'
                        rule: self != 9404
                      format: int32
                    type:
                      description: Inside the cluster, or from outside by NodePort, LoadBalancer or TLSRoute (one address
                        for all, through a Gateway).
                      enum:
                      - ClusterIP
                      - NodePort
                      - LoadBalancer
                      - TLSRoute
                      type: string
                      default: ClusterIP
                    authentication:
                      default: TLS
                      description: 'How clients authenticate: by certificate (mTLS) or by password (SCRAM over TLS).'
                      enum:
                      - TLS
                      - SCRAM-SHA-512
                      type: string
                    advertisedHost:
                      minLength: 1
                      type: string
                      description: 'Host that clients are sent to; `{nodeId}` stands for the broker''s id. Default: the LoadBalancer''s
                        own address.'
                    nodePorts:
                      additionalProperties:
                        maximum: 65535
                        minimum: 1
                        type: integer
                        format: int32
                      description: 'With NodePort: fixed ports, by node id or `bootstrap`. Brokers that don''t exist yet can
                        be listed, too. Kubernetes chooses all other ports.'
                      maxProperties: 1000
                      type: object
                      x-kubernetes-validations:
                      - message: a key of nodePorts has to be a node id, or bootstrap
                        rule: self.all(k, k == 'bootstrap' || k.matches('^(0|[1-9][0-9]*)$'))
                    annotations:
                      additionalProperties:
                        type: string
                      description: Annotations of the listener's Services (for load balancers). `{nodeId}` in a value stands
                        for the broker's id; the bootstrap Service doesn't get such an annotation.
                      type: object
                    loadBalancerClass:
                      maxLength: 253
                      minLength: 1
                      type: string
                      description: 'With LoadBalancer: which implementation creates the load balancers, if the cluster has
                        several.'
                    externalTrafficPolicy:
                      description: 'With LoadBalancer: `Local` sends traffic only to the machine that a broker runs on, and
                        keeps clients'' addresses. Kubernetes'' default is `Cluster`.'
                      enum:
                      - Cluster
                      - Local
                      type: string
                    loadBalancerSourceRanges:
                      description: 'With LoadBalancer: networks that may connect, where the load balancer supports it; any
                        if empty.'
                      items:
                        maxLength: 50
                        type: string
                        x-kubernetes-validations:
                        - rule: self.matches('^[0-9a-fA-F.:]+/[0-9]{1,3}$')
                          message: a source range has to be a network such as 192.0.2.0/24
                      maxItems: 100
                      type: array
                      x-kubernetes-list-type: set
                    tlsRoute:
                      description: 'With TLSRoute: the Gateway and the host names.'
                      properties:
                        parentRefs:
                          description: Gateways that clients connect to, as in a TLSRoute. Their listeners need protocol TLS
                            and mode Passthrough.
                          items:
                            description: A Gateway, or one listener of it.
                            properties:
                              name:
                                description: Name of the Gateway.
                                maxLength: 253
                                minLength: 1
                                type: string
                              namespace:
                                maxLength: 63
                                minLength: 1
                                type: string
                                description: 'Namespace of the Gateway. Default: the cluster''s namespace. The Gateway has
                                  to allow routes from the cluster''s namespace.'
                              sectionName:
                                maxLength: 253
                                minLength: 1
                                type: string
                                description: 'Listener of the Gateway. Default: all that fit.'
                            required:
                            - name
                            type: object
                          maxItems: 8
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                        bootstrapHost:
                          description: Host name that clients connect to first. It has to resolve to the Gateway.
                          maxLength: 253
                          type: string
                          x-kubernetes-validations:
                          - rule: self.matches('^([a-z0-9]([a-z0-9-]*[a-z0-9])?\\.)*[a-z]([a-z0-9-]*[a-z0-9])?$')
                            message: bootstrapHost has to be a host name in lower case, such as kafka.example.com
                        brokerHost:
                          description: Host name of each broker; `{nodeId}` stands for its id. All of these names have to
                            resolve to the Gateway.
                          maxLength: 240
                          type: string
                          x-kubernetes-validations:
                          - rule: self.matches('^(([a-z0-9]|\\{nodeId\\})(([a-z0-9-]|\\{nodeId\\})*([a-z0-9]|\\{nodeId\\}))?\\.)+[a-z]([a-z0-9-]*[a-z0-9])?$')
                            message: brokerHost has to be a host name in lower case, such as broker-{nodeId}.kafka.example.com
                          - message: brokerHost has to contain {nodeId}, because each broker needs its own host name
                            rule: self.contains('{nodeId}')
                        port:
                          description: Port of the Gateway that clients connect to.
                          maximum: 65535
                          minimum: 1
                          type: integer
                          format: int32
                      required:
                      - parentRefs
                      - bootstrapHost
                      - brokerHost
                      type: object
                  required:
                  - name
                  - port
                  type: object
                  x-kubernetes-validations:
                  - message: 'a NodePort listener needs advertisedHost: the name or address at which clients reach the Kubernetes
                      nodes'
                    rule: self.type != 'NodePort' || has(self.advertisedHost)
                  - message: 'clients reach the brokers of a ClusterIP listener by the names of its Services: leave advertisedHost
                      out'
                    rule: self.type != 'ClusterIP' || !has(self.advertisedHost)
                  - message: 'nodePorts need type NodePort: leave them out'
                    rule: '!has(self.nodePorts) || self.type == ''NodePort'''
                  - message: 'loadBalancerClass, loadBalancerSourceRanges and externalTrafficPolicy need type LoadBalancer:
                      leave them out'
                    rule: '!(has(self.loadBalancerClass) || has(self.loadBalancerSourceRanges) || has(self.externalTrafficPolicy))
                      || self.type == ''LoadBalancer'''
                  - message: 'type TLSRoute and tlsRoute need each other: set both, or leave both out'
                    rule: (self.type == 'TLSRoute') == has(self.tlsRoute)
                  - message: 'clients reach the brokers of a TLSRoute listener at tlsRoute.brokerHost: leave advertisedHost
                      out'
                    rule: self.type != 'TLSRoute' || !has(self.advertisedHost)
                  - message: 'loadBalancerClass can''t be changed: Kubernetes only reads it when it creates a load balancer.
                      Add another listener with the new class'
                    rule: self.type != 'LoadBalancer' || oldSelf.type != 'LoadBalancer' || (has(self.loadBalancerClass) ==
                      has(oldSelf.loadBalancerClass) && (!has(self.loadBalancerClass) || self.loadBalancerClass == oldSelf.loadBalancerClass))
                maxItems: 10
                minItems: 1
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              template:
                description: Additions to the pod of every node.
                properties:
                  labels:
                    additionalProperties:
                      type: string
                    description: Further labels.
                    type: object
                  annotations:
                    additionalProperties:
                      type: string
                    description: Further annotations.
                    type: object
                  nodeSelector:
                    additionalProperties:
                      type: string
                    description: Labels that a Kubernetes node must have.
                    type: object
                  tolerations:
                    description: Tolerations.
                    items:
                      description: A taint that pods tolerate.
                      properties:
                        key:
                          type: string
                          description: Key of the taint; all if empty.
                        operator:
                          type: string
                          description: How key and value are compared; `Equal` unless set.
                        value:
                          type: string
                          description: Value of the taint.
                        effect:
                          type: string
                          description: Effect of the taint; all if empty.
                        tolerationSeconds:
                          type: integer
                          description: Seconds for which `NoExecute` is tolerated; forever unless set.
                          format: int64
                      type: object
                    type: array
                  affinity:
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                    description: Affinity. For Kafka nodes it replaces Sluice's default, which spreads them over hosts.
                  topologySpreadConstraints:
                    description: Topology spread constraints.
                    items:
                      description: Constraint on the spread of pods over Kubernetes nodes.
                      properties:
                        maxSkew:
                          description: How unevenly pods may be spread.
                          type: integer
                          format: int64
                        topologyKey:
                          description: Label of Kubernetes nodes over whose values pods are spread.
                          type: string
                        whenUnsatisfiable:
                          description: '`DoNotSchedule` or `ScheduleAnyway`.'
                          type: string
                        labelSelector:
                          description: Pods that are counted.
                          properties:
                            matchLabels:
                              additionalProperties:
                                type: string
                              description: Labels with these values.
                              type: object
                            matchExpressions:
                              description: Further conditions, all of which have to hold.
                              items:
                                description: A condition on one label.
                                properties:
                                  key:
                                    description: Label.
                                    type: string
                                  operator:
                                    description: '`In`, `NotIn`, `Exists` or `DoesNotExist`.'
                                    type: string
                                  values:
                                    description: Values for `In` and `NotIn`.
                                    items:
                                      type: string
                                    type: array
                                required: *id011
                                type: object
                              type: array
                          type: object
                        matchLabelKeys:
                          description: Labels whose values the counted pods share with the pod.
                          items:
                            type: string
                          type: array
                        minDomains:
                          type: integer
                          description: Minimum number of values over which pods are spread.
                          format: int64
                        nodeAffinityPolicy:
                          type: string
                          description: '`Honor` or `Ignore` node affinity.'
                        nodeTaintsPolicy:
                          type: string
                          description: '`Honor` or `Ignore` taints.'
                      required: *id012
                      type: object
                    type: array
                  imagePullSecrets:
                    description: Names of Secrets for pulling the image.
                    items:
                      type: string
                    type: array
                  priorityClassName:
                    type: string
                    description: Priority class.
                  serviceAccountName:
                    maxLength: 253
                    minLength: 1
                    type: string
                    description: ServiceAccount of the pods, such as one with a cloud identity.
                  securityContext:
                    description: Security context of the pods. Fields that aren't set keep Sluice's values.
                    properties:
                      runAsNonRoot:
                        type: boolean
                        description: '`true`; Sluice runs nothing as root.'
                      runAsUser:
                        maximum: 2147483647
                        minimum: 1
                        type: integer
                        description: User that runs the containers, and owns the files on the volumes; 1001 unless set. OpenShift
                          may require one from the namespace's range.
                        format: int32
                      runAsGroup:
                        maximum: 2147483647
                        minimum: 0
                        type: integer
                        description: Group of the user that runs the containers; 1001 unless set.
                        format: int32
                      fsGroup:
                        maximum: 2147483647
                        minimum: 0
                        type: integer
                        description: Group that the volumes belong to; 1001 unless set.
                        format: int32
                      fsGroupChangePolicy:
                        type: string
                        description: When Kubernetes gives the files on the volumes to the group in `fsGroup`; `OnRootMismatch`
                          unless set.
                      supplementalGroups:
                        items:
                          type: integer
                          format: int64
                        type: array
                        description: Further groups.
                      supplementalGroupsPolicy:
                        type: string
                        description: Whether the groups that the image defines for the user apply as well.
                      appArmorProfile:
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                        description: AppArmor profile.
                      seLinuxOptions:
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                        description: SELinux labels.
                      seLinuxChangePolicy:
                        type: string
                        description: How volumes get their SELinux labels.
                      seccompProfile:
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                        description: Seccomp profile; `RuntimeDefault` unless set.
                      sysctls:
                        items:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        type: array
                        description: Kernel parameters of the pod.
                    type: object
                    x-kubernetes-validations:
                    - *id013
                  containerSecurityContext:
                    description: Security context of the container that Sluice runs. Fields that aren't set keep Sluice's
                      values.
                    properties:
                      allowPrivilegeEscalation:
                        type: boolean
                        description: Whether it may gain privileges; `false` unless set.
                      capabilities:
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                        description: Capabilities; all are dropped unless set.
                      privileged:
                        type: boolean
                        description: '`false`; Sluice runs nothing privileged.'
                      procMount:
                        type: string
                        description: How `/proc` is mounted.
                      readOnlyRootFilesystem:
                        type: boolean
                        description: Whether the image's files can't be written; `true` unless set.
                      runAsNonRoot:
                        type: boolean
                        description: '`true`; Sluice runs nothing as root.'
                      runAsUser:
                        type: integer
                        description: Set it in `securityContext` of the template instead.
                        format: int64
                      runAsGroup:
                        type: integer
                        description: Set it in `securityContext` of the template instead.
                        format: int64
                      appArmorProfile:
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                        description: AppArmor profile.
                      seLinuxOptions:
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                        description: SELinux labels.
                      seccompProfile:
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                        description: 'Seccomp profile. Default: the pod''s.'
                    type: object
                    x-kubernetes-validations:
                    - *id014
                    - *id015
                  env:
                    description: 'Environment variables of Kafka''s container. `jvm.options` may refer to them: `$(NAME)`.'
                    items:
                      description: An environment variable.
                      properties:
                        name:
                          description: Name of the variable.
                          maxLength: 128
                          minLength: 1
                          type: string
                        value:
                          type: string
                          description: Value; `$(OTHER)` is replaced by the value of a variable further up.
                        valueFrom:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                          description: 'Source of the value: `secretKeyRef`, `configMapKeyRef`, `fieldRef` or `resourceFieldRef`.'
                      required: *id001
                      type: object
                    maxItems: 100
                    type: array
                    x-kubernetes-list-map-keys: *id016
                    x-kubernetes-list-type: map
                    x-kubernetes-validations:
                    - *id017
                  volumes:
                    description: Further volumes.
                    items:
                      description: A volume of the pod.
                      properties:
                        name:
                          description: Name of the volume, for `volumeMounts`.
                          maxLength: 63
                          minLength: 1
                          type: string
                        configMap:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                          description: Files from a ConfigMap.
                        secret:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                          description: Files from a Secret.
                        projected:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                          description: Files from several sources, such as a token of the service account.
                        csi:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                          description: A volume of a CSI driver, such as that of a secret store.
                        emptyDir:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                          description: An empty folder that is deleted with the pod.
                        persistentVolumeClaim:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                          description: An existing PersistentVolumeClaim; every node of the pool mounts the same.
                        ephemeral:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                          description: A volume that is created and deleted with the pod.
                        downwardAPI:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                          description: Files with facts about the pod.
                        image:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                          description: Files of an image, such as a Java agent.
                        nfs:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                          description: A folder of an NFS server.
                      required: *id018
                      type: object
                      x-kubernetes-validations:
                      - *id019
                      - *id020
                    maxItems: 30
                    type: array
                    x-kubernetes-list-map-keys: *id021
                    x-kubernetes-list-type: map
                  volumeMounts:
                    description: Where Kafka's container mounts the volumes in `volumes`.
                    items:
                      description: Mount of a volume in Kafka's container.
                      properties:
                        name:
                          description: Name of a volume in `volumes`.
                          maxLength: 63
                          minLength: 1
                          type: string
                        mountPath:
                          description: Path in the container.
                          maxLength: 1024
                          minLength: 1
                          type: string
                        subPath:
                          type: string
                          description: Path in the volume, if not all of it is mounted.
                        subPathExpr:
                          type: string
                          description: 'Path in the volume, with variables: `$(POD_NAME)`.'
                        readOnly:
                          type: boolean
                          description: Whether the container can't write to it.
                        recursiveReadOnly:
                          type: string
                          description: Whether volumes mounted below it are read-only, too.
                        mountPropagation:
                          type: string
                          description: Whether later mounts are passed on.
                      required: *id022
                      type: object
                      x-kubernetes-validations:
                      - *id023
                      - *id024
                      - *id025
                    maxItems: 20
                    type: array
                    x-kubernetes-list-map-keys: *id026
                    x-kubernetes-list-type: map
                  sidecars:
                    description: Containers beside Kafka. Kafka serves clients, and Sluice restarts nodes, whether they run
                      or not.
                    items:
                      description: A container beside Kafka, or before it.
                      properties:
                        name:
                          description: Name of the container.
                          maxLength: 63
                          minLength: 1
                          type: string
                        image:
                          description: Image.
                          minLength: 1
                          type: string
                        imagePullPolicy:
                          type: string
                          description: When the image is pulled.
                        command:
                          items:
                            type: string
                          type: array
                          description: Command, in the place of the image's.
                        args:
                          items:
                            type: string
                          type: array
                          description: Arguments of the command.
                        workingDir:
                          type: string
                          description: Folder in which the command runs.
                        env:
                          items:
                            description: An environment variable.
                            properties:
                              name:
                                description: Name of the variable.
                                maxLength: 128
                                minLength: 1
                                type: string
                              value:
                                type: string
                                description: Value; `$(OTHER)` is replaced by the value of a variable further up.
                              valueFrom:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                                description: 'Source of the value: `secretKeyRef`, `configMapKeyRef`, `fieldRef` or `resourceFieldRef`.'
                            required: *id001
                            type: object
                          maxItems: 100
                          type: array
                          description: Environment variables.
                          x-kubernetes-list-map-keys: *id002
                          x-kubernetes-list-type: map
                        envFrom:
                          items:
                            type: object
                            x-kubernetes-preserve-unknown-fields: true
                          maxItems: 100
                          type: array
                          description: ConfigMaps and Secrets whose keys are variables.
                        ports:
                          items:
                            description: A port of a container.
                            properties:
                              containerPort:
                                description: Number of the port.
                                maximum: 65535
                                minimum: 1
                                type: integer
                                format: int32
                              name:
                                maxLength: 15
                                minLength: 1
                                type: string
                                description: Name of the port.
                              protocol:
                                type: string
                                description: '`TCP` unless set, `UDP` or `SCTP`.'
                            required: *id003
                            type: object
                            x-kubernetes-validations:
                            - *id004
                            - *id005
                          maxItems: 10
                          type: array
                          description: Ports.
                        resources:
                          description: Requests and limits.
                          properties:
                            requests:
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                              description: What is reserved, by resource, such as `cpu`.
                            limits:
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                              description: What may not be exceeded, by resource.
                          type: object
                        volumeMounts:
                          items:
                            description: Mount of a volume in a container.
                            properties:
                              name:
                                description: Name of a volume in `volumes`.
                                maxLength: 63
                                minLength: 1
                                type: string
                              mountPath:
                                description: Path in the container.
                                maxLength: 1024
                                minLength: 1
                                type: string
                              subPath:
                                type: string
                                description: Path in the volume, if not all of it is mounted.
                              subPathExpr:
                                type: string
                                description: 'Path in the volume, with variables: `$(POD_NAME)`.'
                              readOnly:
                                type: boolean
                                description: Whether the container can't write to it.
                              recursiveReadOnly:
                                type: string
                                description: Whether volumes mounted below it are read-only, too.
                              mountPropagation:
                                type: string
                                description: Whether later mounts are passed on.
                            required: *id006
                            type: object
                            x-kubernetes-validations:
                            - *id007
                          maxItems: 20
                          type: array
                          description: Mounted volumes.
                          x-kubernetes-list-map-keys: *id008
                          x-kubernetes-list-type: map
                        lifecycle:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                          description: What runs after its start and before its end.
                        livenessProbe:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                          description: When Kubernetes restarts the container.
                        readinessProbe:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                          description: How Kubernetes finds out that the container is ready. Kafka serves clients even if
                            it isn't.
                        startupProbe:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                          description: How Kubernetes finds out that the container has started.
                        restartPolicy:
                          type: string
                          description: '`Always` makes an init container a sidecar that starts before Kafka and ends after
                            it.'
                        securityContext:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                          description: Security context. Without it, the container has no capabilities and can't gain privileges,
                            as the Pod Security Standard `restricted` wants it.
                        terminationMessagePolicy:
                          type: string
                          description: '`FallbackToLogsOnError` shows the end of its log in the pod''s status.'
                      required: *id009
                      type: object
                      x-kubernetes-validations:
                      - *id010
                    maxItems: 5
                    type: array
                    x-kubernetes-list-map-keys: *id027
                    x-kubernetes-list-type: map
                  initContainers:
                    description: Containers that run one after the other before Kafka starts.
                    items:
                      description: A container beside Kafka, or before it.
                      properties:
                        name:
                          description: Name of the container.
                          maxLength: 63
                          minLength: 1
                          type: string
                        image:
                          description: Image.
                          minLength: 1
                          type: string
                        imagePullPolicy:
                          type: string
                          description: When the image is pulled.
                        command:
                          items:
                            type: string
                          type: array
                          description: Command, in the place of the image's.
                        args:
                          items:
                            type: string
                          type: array
                          description: Arguments of the command.
                        workingDir:
                          type: string
                          description: Folder in which the command runs.
                        env:
                          items:
                            description: An environment variable.
                            properties:
                              name:
                                description: Name of the variable.
                                maxLength: 128
                                minLength: 1
                                type: string
                              value:
                                type: string
                                description: Value; `$(OTHER)` is replaced by the value of a variable further up.
                              valueFrom:
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                                description: 'Source of the value: `secretKeyRef`, `configMapKeyRef`, `fieldRef` or `resourceFieldRef`.'
                            required: *id001
                            type: object
                          maxItems: 100
                          type: array
                          description: Environment variables.
                          x-kubernetes-list-map-keys: *id002
                          x-kubernetes-list-type: map
                        envFrom:
                          items:
                            type: object
                            x-kubernetes-preserve-unknown-fields: true
                          maxItems: 100
                          type: array
                          description: ConfigMaps and Secrets whose keys are variables.
                        ports:
                          items:
                            description: A port of a container.
                            properties:
                              containerPort:
                                description: Number of the port.
                                maximum: 65535
                                minimum: 1
                                type: integer
                                format: int32
                              name:
                                maxLength: 15
                                minLength: 1
                                type: string
                                description: Name of the port.
                              protocol:
                                type: string
                                description: '`TCP` unless set, `UDP` or `SCTP`.'
                            required: *id003
                            type: object
                            x-kubernetes-validations:
                            - *id004
                            - *id005
                          maxItems: 10
                          type: array
                          description: Ports.
                        resources:
                          description: Requests and limits.
                          properties:
                            requests:
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                              description: What is reserved, by resource, such as `cpu`.
                            limits:
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                              description: What may not be exceeded, by resource.
                          type: object
                        volumeMounts:
                          items:
                            description: Mount of a volume in a container.
                            properties:
                              name:
                                description: Name of a volume in `volumes`.
                                maxLength: 63
                                minLength: 1
                                type: string
                              mountPath:
                                description: Path in the container.
                                maxLength: 1024
                                minLength: 1
                                type: string
                              subPath:
                                type: string
                                description: Path in the volume, if not all of it is mounted.
                              subPathExpr:
                                type: string
                                description: 'Path in the volume, with variables: `$(POD_NAME)`.'
                              readOnly:
                                type: boolean
                                description: Whether the container can't write to it.
                              recursiveReadOnly:
                                type: string
                                description: Whether volumes mounted below it are read-only, too.
                              mountPropagation:
                                type: string
                                description: Whether later mounts are passed on.
                            required: *id006
                            type: object
                            x-kubernetes-validations:
                            - *id007
                          maxItems: 20
                          type: array
                          description: Mounted volumes.
                          x-kubernetes-list-map-keys: *id008
                          x-kubernetes-list-type: map
                        lifecycle:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                          description: What runs after its start and before its end.
                        livenessProbe:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                          description: When Kubernetes restarts the container.
                        readinessProbe:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                          description: How Kubernetes finds out that the container is ready. Kafka serves clients even if
                            it isn't.
                        startupProbe:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                          description: How Kubernetes finds out that the container has started.
                        restartPolicy:
                          type: string
                          description: '`Always` makes an init container a sidecar that starts before Kafka and ends after
                            it.'
                        securityContext:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                          description: Security context. Without it, the container has no capabilities and can't gain privileges,
                            as the Pod Security Standard `restricted` wants it.
                        terminationMessagePolicy:
                          type: string
                          description: '`FallbackToLogsOnError` shows the end of its log in the pod''s status.'
                      required: *id009
                      type: object
                      x-kubernetes-validations:
                      - *id010
                    maxItems: 5
                    type: array
                    x-kubernetes-list-map-keys: *id028
                    x-kubernetes-list-type: map
                  automountServiceAccountToken:
                    type: boolean
                    description: Whether the pods get a token for the Kubernetes API, which Vault's agent needs, for example.
                      They get none unless set.
                type: object
                x-kubernetes-validations:
                - *id029
                - *id030
                - *id031
                - *id032
              networkPolicy:
                description: Network policies.
                properties:
                  enabled:
                    default: true
                    description: Whether NetworkPolicies are created. They let nodes and the operator reach the internal ports,
                      and clients the listeners.
                    type: boolean
                  clientPeers:
                    description: NetworkPolicyPeers that may reach the listeners; any if empty.
                    items:
                      description: Pods or addresses that may connect.
                      properties:
                        podSelector:
                          description: Pods; all of the namespaces if empty.
                          properties:
                            matchLabels:
                              additionalProperties:
                                type: string
                              description: Labels with these values.
                              type: object
                            matchExpressions:
                              description: Further conditions, all of which have to hold.
                              items:
                                description: A condition on one label.
                                properties:
                                  key:
                                    description: Label.
                                    type: string
                                  operator:
                                    description: '`In`, `NotIn`, `Exists` or `DoesNotExist`.'
                                    type: string
                                  values:
                                    description: Values for `In` and `NotIn`.
                                    items:
                                      type: string
                                    type: array
                                required: *id011
                                type: object
                              type: array
                          type: object
                        namespaceSelector:
                          description: Namespaces; the cluster's own unless set, all if empty.
                          properties:
                            matchLabels:
                              additionalProperties:
                                type: string
                              description: Labels with these values.
                              type: object
                            matchExpressions:
                              description: Further conditions, all of which have to hold.
                              items:
                                description: A condition on one label.
                                properties:
                                  key:
                                    description: Label.
                                    type: string
                                  operator:
                                    description: '`In`, `NotIn`, `Exists` or `DoesNotExist`.'
                                    type: string
                                  values:
                                    description: Values for `In` and `NotIn`.
                                    items:
                                      type: string
                                    type: array
                                required: *id011
                                type: object
                              type: array
                          type: object
                        ipBlock:
                          description: Addresses, instead of `podSelector` and `namespaceSelector`.
                          properties:
                            cidr:
                              description: Range, such as `10.0.0.0/8`.
                              type: string
                            except:
                              description: Ranges in `cidr` that are excluded.
                              items:
                                type: string
                              type: array
                          required:
                          - cidr
                          type: object
                      type: object
                    type: array
                type: object
                default:
                  enabled: true
              probe:
                description: The built-in probe.
                properties:
                  enabled:
                    default: true
                    description: Whether the probe runs.
                    type: boolean
                  intervalSeconds:
                    default: 5
                    description: Seconds between two rounds.
                    maximum: 3600
                    minimum: 1
                    type: integer
                    format: int32
                type: object
                default:
                  enabled: true
                  intervalSeconds: 5
              upgrade:
                description: How nodes are upgraded to another version, image or configuration. One node is upgraded first,
                  as a canary, and watched. If it does worse than the others, Sluice rolls the upgrade back. If this isn't
                  set, the defaults apply.
                properties:
                  canary:
                    description: The first nodes, and the steps after them.
                    properties:
                      soakSeconds:
                        default: 60
                        description: 'Seconds for which upgraded nodes are watched after they are ready: the first node, and
                          the first broker if that is another. 0: no pause and no analysis.'
                        maximum: 604800
                        minimum: 0
                        type: integer
                        format: int32
                      steps:
                        description: Steps in which the other brokers are upgraded. Brokers beyond these steps follow one
                          after the other, without a pause.
                        items:
                          description: Some of the brokers, upgraded before the next ones are.
                          properties:
                            count:
                              maximum: 10000
                              minimum: 1
                              type: integer
                              description: Number of brokers.
                              format: int32
                            percent:
                              maximum: 100
                              minimum: 1
                              type: integer
                              description: Percentage of all brokers, rounded up; at least one broker is upgraded.
                              format: int32
                            soakSeconds:
                              description: 'Seconds for which upgraded nodes are watched after they are ready. 0: no pause
                                and no analysis.'
                              maximum: 604800
                              minimum: 0
                              type: integer
                              format: int32
                          type: object
                          x-kubernetes-validations:
                          - message: 'set either count or percent: how many brokers this step upgrades'
                            rule: has(self.count) != has(self.percent)
                        maxItems: 20
                        type: array
                    type: object
                    default:
                      soakSeconds: 60
                  soakSeconds:
                    default: 60
                    description: 'Seconds for which upgraded nodes are watched after they are ready: all of them, at the end.
                      0: no pause and no analysis.'
                    maximum: 604800
                    minimum: 0
                    type: integer
                    format: int32
                  progressDeadlineSeconds:
                    default: 600
                    description: Seconds within which an upgraded node must be ready, with all of its replicas in sync, and
                      for which it may be away later. Otherwise the upgrade is rolled back. Log recovery after a crash counts
                      too, so large disks need more.
                    maximum: 604800
                    minimum: 10
                    type: integer
                    format: int32
                  analysis:
                    description: When an upgrade has failed.
                    properties:
                      failureLimit:
                        default: 2
                        description: 'How many failures a soak tolerates: of the probe through one upgraded broker, and of
                          one query, whose answer is outside of its limits.'
                        maximum: 10000
                        minimum: 0
                        type: integer
                        format: int32
                      maxRestarts:
                        default: 0
                        description: Restarts of the container of an upgraded node that are tolerated.
                        maximum: 1000
                        minimum: 0
                        type: integer
                        format: int32
                      maxLatencyMillis:
                        default: 1000
                        description: 'Largest median latency of each of the probe''s operations (produce, commit, end to end)
                          through an upgraded broker, in the later half of a soak: brokers that have just begun are slower
                          for a while.'
                        maximum: 3600000
                        minimum: 1
                        type: integer
                        format: int32
                      maxLatencyPercent:
                        default: 300
                        description: Largest median latency through an upgraded broker, in percent of the median through brokers
                          that aren't upgraded, in the same time. Medians below 50 ms are never too large.
                        maximum: 1000000
                        minimum: 100
                        type: integer
                        format: int32
                      load:
                        description: Limits for the metrics of an upgraded node.
                        properties:
                          enabled:
                            default: true
                            description: Whether nodes are judged by their own metrics, which the operator reads from port
                              9404 of their pods. If it can't, upgrades pause.
                            type: boolean
                          minIdlePercent:
                            default: 10
                            description: Least part of the time that the request handlers of an upgraded node are idle, as
                              in Kafka's `RequestHandlerAvgIdlePercent`.
                            maximum: 100
                            minimum: 0
                            type: integer
                            format: int32
                          maxGcPercent:
                            default: 20
                            description: Largest part of the time that an upgraded node spends in garbage collections.
                            maximum: 100
                            minimum: 0
                            type: integer
                            format: int32
                          maxPercentOfOthers:
                            default: 300
                            description: How long request handlers may be busy, and how long garbage collections may take,
                              in percent of the median of nodes with the same roles that aren't upgraded. Request handlers
                              only count if they are busy for more than half of the time, and garbage collections only if
                              they take more than 5 % of it.
                            maximum: 1000000
                            minimum: 100
                            type: integer
                            format: int32
                        type: object
                        default:
                          enabled: true
                          minIdlePercent: 10
                          maxGcPercent: 20
                          maxPercentOfOthers: 300
                      prometheus:
                        description: Metrics of your own.
                        properties:
                          address:
                            description: URL of the server, without `/api/v1/query`.
                            maxLength: 500
                            type: string
                            x-kubernetes-validations:
                            - rule: self.matches('^https?://[^/@?#\\s]+(/[^@?#\\s]*)?$')
                              message: address has to be a URL such as http://prometheus.monitoring:9090, without a password
                                or a query string
                          tokenSecretRef:
                            description: 'Bearer token for the server. Default: none.'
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
                            required: *id033
                            type: object
                          caSecretRef:
                            description: 'PEM certificates to trust. Default: those of the system.'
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
                            required: *id033
                            type: object
                          intervalSeconds:
                            default: 10
                            description: Seconds between two runs of each query in a soak. Three good answers are needed,
                              so a soak lasts at least twice as long.
                            maximum: 3600
                            minimum: 1
                            type: integer
                            format: int32
                          queries:
                            description: The queries.
                            items:
                              description: A query to Prometheus, and the values that are accepted.
                              properties:
                                name:
                                  description: What is measured, in words of your own.
                                  maxLength: 63
                                  minLength: 1
                                  type: string
                                query:
                                  description: 'PromQL whose answer is one number, or several that all have to be within the
                                    limits. `{{ pod }}` and `{{ node }}` stand for the pod and the node id of an upgraded
                                    broker: a query with one of them runs once for each such broker. `{{ others }}` is an
                                    expression for `=~` that matches the pods of brokers that aren''t upgraded; in the last
                                    soak there are none, and a query with it doesn''t run. `{{ namespace }}` and `{{ cluster
                                    }}` are the cluster''s.'
                                  maxLength: 4096
                                  minLength: 1
                                  type: string
                                  x-kubernetes-validations:
                                  - rule: self.matches('^([^{]|\\{[^{]|\\{\\{ ?(pod|node|others|namespace|cluster) ?\\}\\})+$')
                                    message: query may have {{ pod }}, {{ node }}, {{ others }}, {{ namespace }}, {{ cluster
                                      }} in double braces, and no other template
                                min:
                                  type: number
                                  description: Lowest good value.
                                max:
                                  type: number
                                  description: Highest good value.
                              required:
                              - name
                              - query
                              type: object
                              x-kubernetes-validations:
                              - message: 'set min, max or both: without a limit every answer would be good'
                                rule: has(self.min) || has(self.max)
                              - message: 'min is above max: no answer would be good'
                                rule: '!has(self.min) || !has(self.max) || self.min <= self.max'
                            maxItems: 20
                            minItems: 1
                            type: array
                            x-kubernetes-list-map-keys:
                            - name
                            x-kubernetes-list-type: map
                        required:
                        - address
                        - queries
                        type: object
                    type: object
                    default:
                      failureLimit: 2
                      maxRestarts: 0
                      maxLatencyMillis: 1000
                      maxLatencyPercent: 300
                      load:
                        enabled: true
                        maxGcPercent: 20
                        maxPercentOfOthers: 300
                        minIdlePercent: 10
                  finalize:
                    description: 'When feature levels are raised after an upgrade to another version. `Manual`: when you ask
                      for it, with `kubectl sluice upgrade finalize` or a new value of the annotation `sluice.dev/upgrade-finalize`.
                      `AfterSoak`: after the last soak. After that, you can''t go back to the older version.'
                    enum:
                    - Manual
                    - AfterSoak
                    type: string
                    default: Manual
                type: object
              maintenanceWindows:
                description: When nodes may be restarted for a new release of Sluice, which creates other pods from the same
                  spec. Changes of the spec don't wait for a window.
                items:
                  description: A recurring time in which Sluice may restart nodes.
                  properties:
                    schedule:
                      description: 'When the window opens, as in cron: minute, hour, day of month, month, day of week; such
                        as `0 2 * * 6`.'
                      maxLength: 100
                      type: string
                      x-kubernetes-validations:
                      - rule: self.matches('^\\s*(\\S+\\s+){4}\\S+\\s*$')
                        message: 'schedule has to be five fields as in cron: minute, hour, day of month, month, day of week'
                    durationMinutes:
                      description: Minutes for which the window is open.
                      maximum: 10080
                      minimum: 1
                      type: integer
                      format: int32
                    timeZone:
                      description: Time zone of `schedule` by its IANA name, such as `Europe/Berlin`.
                      maxLength: 64
                      minLength: 1
                      type: string
                  required:
                  - schedule
                  - durationMinutes
                  type: object
                maxItems: 20
                type: array
              rebalance:
                description: When Sluice moves replicas between brokers, and how fast. The defaults apply if it isn't set.
                properties:
                  newBrokers:
                    description: '`Fill`: new brokers get their share of the existing replicas, with as few moves as possible;
                      nothing is moved between the other brokers. `Leave`: new brokers get only replicas that are created
                      later.'
                    enum:
                    - Fill
                    - Leave
                    type: string
                    default: Fill
                  bytesPerSecond:
                    default: 52428800
                    description: Highest number of bytes that each broker sends, and receives, in a second for replicas that
                      are moved or added. It can be changed during a move. It has to exceed what producers write to the moved
                      partitions, or the move never ends.
                    maximum: 1099511627776
                    minimum: 1024
                    type: integer
                    format: int64
                  diskLimitPercent:
                    maximum: 99
                    minimum: 50
                    type: integer
                    description: Highest percentage of a broker's disk that may be used after replicas were moved or added
                      there; 85 unless set. Moves that would exceed it wait, and the condition says how much room is missing.
                    format: int32
                type: object
              failover:
                description: What Sluice does, and may do, when brokers don't come back. If this isn't set, the defaults apply.
                properties:
                  replaceAfter:
                    default: 1h
                    description: 'Time without a broker (`30m`, `1h30m`, `2d`) after which Sluice creates its replicas on
                      other brokers, spread over as many racks as are left. The broker gets them back when it returns. `Never`:
                      its replicas wait for it.'
                    maxLength: 28
                    type: string
                    x-kubernetes-validations:
                    - rule: self.matches('^([1-9][0-9]{0,5}[smhd]([0-9]{1,6}[smh]){0,3}|Never)$')
                      message: replaceAfter has to be whole numbers with s, m, h or d, such as 30m or 1d12h, or Never
                  lostVolume:
                    description: 'What happens when the volume of a node is on a machine that doesn''t come back (its Node
                      object is deleted, or has the taint `node.kubernetes.io/out-of-service`). `Retain`: the node waits for
                      the machine. `Replace`: the node gets an empty volume on another machine as soon as enough other nodes
                      have all of its data; records that only the lost volume had are lost.'
                    enum:
                    - Retain
                    - Replace
                    type: string
                    default: Retain
                  uncleanElection:
                    description: Partitions that may get a leader that lacks records, each once. Without an entry here, Sluice
                      never does that.
                    items:
                      description: 'Consent to one election of a leader that lacks records which were acknowledged.  Begin
                        with topic, partition and reason: the condition then says what to set in the other fields.'
                      properties:
                        topic:
                          description: The topic.
                          maxLength: 249
                          minLength: 1
                          type: string
                        partition:
                          description: The partition, which has no leader.
                          minimum: 0
                          type: integer
                          format: int64
                        reason:
                          description: Why the loss of its records is accepted; the audit log keeps this text.
                          maxLength: 500
                          minLength: 1
                          type: string
                        topicId:
                          maxLength: 30
                          minLength: 1
                          type: string
                          description: Kafka's id of the topic. The consent doesn't apply to a later topic of the same name.
                        leaderEpoch:
                          minimum: 0
                          type: integer
                          description: Leader epoch in which the partition lost its leader. The consent applies to that epoch
                            only.
                          format: int64
                        abandon:
                          description: Brokers that have all records of the partition and might still come back, but that
                            Sluice shouldn't wait for. Records that only these brokers have are lost.
                          items:
                            minimum: 0
                            type: integer
                            format: int64
                          maxItems: 100
                          type: array
                      required:
                      - topic
                      - partition
                      - reason
                      type: object
                    maxItems: 100
                    type: array
                    x-kubernetes-list-map-keys:
                    - topic
                    - partition
                    x-kubernetes-list-type: map
                type: object
              deletionPolicy:
                description: 'What happens to volumes, keys and identity when this object is deleted, and to the volume of
                  a broker that is removed. A later cluster of the same name adopts what was retained: it has the same data,
                  cluster id and credentials.'
                enum:
                - Retain
                - Delete
                type: string
                default: Retain
              replayPolicy:
                description: What replays on this cluster need.
                properties:
                  approvals:
                    default: 0
                    description: How many people, other than the one who made the ReplayJob, have to approve its plan.
                    maximum: 2
                    minimum: 0
                    type: integer
                    format: int32
                type: object
              retention:
                description: How long topics keep records, by classes.
                properties:
                  classes:
                    description: Classes that Topics can choose. One that a Topic has can't be removed.
                    items:
                      description: Time for which topics keep records. Kafka counts from the timestamps that producers set.
                      properties:
                        name:
                          description: Name of the class, for `spec.retention.class` of Topics.
                          maxLength: 63
                          type: string
                          x-kubernetes-validations:
                          - rule: self.matches('^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$')
                            message: name of a class may have lower-case letters, digits and - only, and neither starts nor
                              ends with -
                        keep:
                          description: 'Age at which Kafka may delete a record: `7d`, `12h`, `90m`, `1d12h`. Sets `retention.ms`,
                            and `cleanup.policy` to `delete`.'
                          maxLength: 32
                          type: string
                          x-kubernetes-validations:
                          - rule: self.matches('^([0-9]{1,7}d([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]+(\\.[0-9]+)?(h|m|s|ms))+)$')
                            message: a duration has to be numbers with units, such as 7d, 12h, 90m or 1d12h
                        atLeast:
                          maxLength: 32
                          type: string
                          description: Time for which every record stays after it was written. Turns off limits by size. Records
                            that Kafka would delete earlier, because of an old timestamp, are refused (`lateRecords`).
                          x-kubernetes-validations:
                          - rule: self.matches('^([0-9]{1,7}d([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]+(\\.[0-9]+)?(h|m|s|ms))+)$')
                            message: a duration has to be numbers with units, such as 7d, 12h, 90m or 1d12h
                        atMost:
                          maxLength: 32
                          type: string
                          description: Time after which a record is gone for certain, from brokers' disks as well. Kafka deletes
                            whole segments, so it keeps records for longer than `keep`; Sluice sets `segment.ms` such that
                            this time holds.
                          x-kubernetes-validations:
                          - rule: self.matches('^([0-9]{1,7}d([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]+(\\.[0-9]+)?(h|m|s|ms))+)$')
                            message: a duration has to be numbers with units, such as 7d, 12h, 90m or 1d12h
                        lateRecords:
                          description: 'What Kafka does with records whose timestamps are older than `keep` minus `atLeast`.
                            `Refuse`, the default with `atLeast`: the producer gets an error for the whole batch. `Accept`:
                            Kafka takes them, and the Topic''s condition `FloorKept` reports those that may be gone before
                            `atLeast` is over.'
                          enum:
                          - Refuse
                          - Accept
                          type: string
                        deletionWindow:
                          maxLength: 32
                          type: string
                          description: 'Time for which a topic stays, and can be restored, after its Topic with `deletionPolicy:
                            Delete` was deleted. Its producers are refused meanwhile.'
                          x-kubernetes-validations:
                          - rule: self.matches('^([0-9]{1,7}d([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]+(\\.[0-9]+)?(h|m|s|ms))+)$')
                            message: a duration has to be numbers with units, such as 7d, 12h, 90m or 1d12h
                        allowShorterKeep:
                          maxLength: 32
                          type: string
                          description: 'Consent to lowering `keep` to this value, and to no other: Kafka deletes older records
                            of topics that have this class already. It counts once, if it is set with the change or after
                            it. A topic that gets this class later needs a consent of its own (`allowShorterRetention`).'
                          x-kubernetes-validations:
                          - rule: self.matches('^([0-9]{1,7}d([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]+(\\.[0-9]+)?(h|m|s|ms))+)$')
                            message: a duration has to be numbers with units, such as 7d, 12h, 90m or 1d12h
                      required:
                      - name
                      - keep
                      type: object
                      x-kubernetes-validations:
                      - message: 'keep has to be longer than nothing: Kafka would delete every record'
                        rule: '![self.keep, has(self.atLeast) ? self.atLeast : ''1s'', has(self.atMost) ? self.atMost : ''1s''].all(d,
                          d.matches(''^([0-9]{1,7}d([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]+(\\.[0-9]+)?(h|m|s|ms))+)$'')) ||
                          ((self.keep.contains(''d'') ? int(self.keep.substring(0, self.keep.indexOf(''d''))) * 86400000 :
                          0) + duration(self.keep.substring(self.keep.indexOf(''d'') + 1) + ''0s'').getMilliseconds()) > 0'
                      - message: atLeast has to be below keep, because the difference is how old a record may be when it is
                          written. Raise keep, or lower atLeast
                        rule: '![self.keep, has(self.atLeast) ? self.atLeast : ''1s'', has(self.atMost) ? self.atMost : ''1s''].all(d,
                          d.matches(''^([0-9]{1,7}d([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]+(\\.[0-9]+)?(h|m|s|ms))+)$'')) ||
                          !has(self.atLeast) || ((self.atLeast.contains(''d'') ? int(self.atLeast.substring(0, self.atLeast.indexOf(''d'')))
                          * 86400000 : 0) + duration(self.atLeast.substring(self.atLeast.indexOf(''d'') + 1) + ''0s'').getMilliseconds())
                          < ((self.keep.contains(''d'') ? int(self.keep.substring(0, self.keep.indexOf(''d''))) * 86400000
                          : 0) + duration(self.keep.substring(self.keep.indexOf(''d'') + 1) + ''0s'').getMilliseconds()) ||
                          (((self.atLeast.contains(''d'') ? int(self.atLeast.substring(0, self.atLeast.indexOf(''d''))) *
                          86400000 : 0) + duration(self.atLeast.substring(self.atLeast.indexOf(''d'') + 1) + ''0s'').getMilliseconds())
                          == ((self.keep.contains(''d'') ? int(self.keep.substring(0, self.keep.indexOf(''d''))) * 86400000
                          : 0) + duration(self.keep.substring(self.keep.indexOf(''d'') + 1) + ''0s'').getMilliseconds()) &&
                          has(self.lateRecords) && self.lateRecords == ''Accept'')'
                      - message: atMost has to be above keep, because Kafka deletes records some time after they are due.
                          Raise atMost, or lower keep
                        rule: '![self.keep, has(self.atLeast) ? self.atLeast : ''1s'', has(self.atMost) ? self.atMost : ''1s''].all(d,
                          d.matches(''^([0-9]{1,7}d([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]+(\\.[0-9]+)?(h|m|s|ms))+)$'')) ||
                          !has(self.atMost) || ((self.atMost.contains(''d'') ? int(self.atMost.substring(0, self.atMost.indexOf(''d'')))
                          * 86400000 : 0) + duration(self.atMost.substring(self.atMost.indexOf(''d'') + 1) + ''0s'').getMilliseconds())
                          > ((self.keep.contains(''d'') ? int(self.keep.substring(0, self.keep.indexOf(''d''))) * 86400000
                          : 0) + duration(self.keep.substring(self.keep.indexOf(''d'') + 1) + ''0s'').getMilliseconds())'
                      - message: 'lateRecords has no effect without atLeast: set both'
                        rule: '!has(self.lateRecords) || has(self.atLeast)'
                    maxItems: 30
                    minItems: 1
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                required:
                - classes
                type: object
              keys:
                description: Rotation and revocation of Users' credentials; `{}` allows both on request. Setting it for the
                  first time restarts the nodes once.
                properties:
                  users:
                    description: Defaults for `spec.keys` of the cluster's Users.
                    properties:
                      passwordLifetime:
                        maxLength: 32
                        type: string
                        description: 'Age at which a password is replaced, such as `30d`. Default: only on request.'
                        x-kubernetes-validations:
                        - rule: self.matches('^([0-9]{1,7}d([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]+(\\.[0-9]+)?(h|m|s|ms))+)$')
                          message: a duration has to be numbers with units, such as 7d, 12h, 90m or 1d12h
                      certificateLifetime:
                        maxLength: 32
                        type: string
                        description: 'Age at which a client certificate is replaced, such as `30d`. Default: two thirds of
                          a year.'
                        x-kubernetes-validations:
                        - rule: self.matches('^([0-9]{1,7}d([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]+(\\.[0-9]+)?(h|m|s|ms))+)$')
                          message: a duration has to be numbers with units, such as 7d, 12h, 90m or 1d12h
                      unusedFor:
                        maxLength: 32
                        type: string
                        description: 'A former login ends when no broker has had a connection with it for this long. Default:
                          `1d`.'
                        x-kubernetes-validations:
                        - rule: self.matches('^([0-9]{1,7}d([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]+(\\.[0-9]+)?(h|m|s|ms))+)$')
                          message: a duration has to be numbers with units, such as 7d, 12h, 90m or 1d12h
                      maxOverlap:
                        maxLength: 32
                        type: string
                        description: 'A former login ends this long after it was replaced, even if clients still use it. Default:
                          no limit.'
                        x-kubernetes-validations:
                        - rule: self.matches('^([0-9]{1,7}d([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]+(\\.[0-9]+)?(h|m|s|ms))+)$')
                          message: a duration has to be numbers with units, such as 7d, 12h, 90m or 1d12h
                      inMaintenanceWindows:
                        type: boolean
                        description: 'Whether credentials that have reached their lifetime wait for one of the cluster''s
                          `maintenanceWindows`. Default: false.'
                    type: object
                    x-kubernetes-validations:
                    - message: 'passwordLifetime has to be between 10m and 3650d: clients need time to read a new password'
                      rule: '!has(self.passwordLifetime) || !self.passwordLifetime.matches(''^([0-9]{1,7}d([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]+(\\.[0-9]+)?(h|m|s|ms))+)$'')
                        || (((self.passwordLifetime.contains(''d'') ? int(self.passwordLifetime.substring(0, self.passwordLifetime.indexOf(''d'')))
                        * 86400000 : 0) + duration(self.passwordLifetime.substring(self.passwordLifetime.indexOf(''d'') +
                        1) + ''0s'').getMilliseconds()) >= 600000 && ((self.passwordLifetime.contains(''d'') ? int(self.passwordLifetime.substring(0,
                        self.passwordLifetime.indexOf(''d''))) * 86400000 : 0) + duration(self.passwordLifetime.substring(self.passwordLifetime.indexOf(''d'')
                        + 1) + ''0s'').getMilliseconds()) <= 315360000000)'
                    - message: 'certificateLifetime has to be between 10m and 240d: certificates are always renewed after
                        two thirds of a year'
                      rule: '!has(self.certificateLifetime) || !self.certificateLifetime.matches(''^([0-9]{1,7}d([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]+(\\.[0-9]+)?(h|m|s|ms))+)$'')
                        || (((self.certificateLifetime.contains(''d'') ? int(self.certificateLifetime.substring(0, self.certificateLifetime.indexOf(''d'')))
                        * 86400000 : 0) + duration(self.certificateLifetime.substring(self.certificateLifetime.indexOf(''d'')
                        + 1) + ''0s'').getMilliseconds()) >= 600000 && ((self.certificateLifetime.contains(''d'') ? int(self.certificateLifetime.substring(0,
                        self.certificateLifetime.indexOf(''d''))) * 86400000 : 0) + duration(self.certificateLifetime.substring(self.certificateLifetime.indexOf(''d'')
                        + 1) + ''0s'').getMilliseconds()) <= 20736000000)'
                    - message: 'unusedFor has to be between 10m and 3650d: a client that restarts is without a connection
                        for a while'
                      rule: '!has(self.unusedFor) || !self.unusedFor.matches(''^([0-9]{1,7}d([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]+(\\.[0-9]+)?(h|m|s|ms))+)$'')
                        || (((self.unusedFor.contains(''d'') ? int(self.unusedFor.substring(0, self.unusedFor.indexOf(''d'')))
                        * 86400000 : 0) + duration(self.unusedFor.substring(self.unusedFor.indexOf(''d'') + 1) + ''0s'').getMilliseconds())
                        >= 600000 && ((self.unusedFor.contains(''d'') ? int(self.unusedFor.substring(0, self.unusedFor.indexOf(''d'')))
                        * 86400000 : 0) + duration(self.unusedFor.substring(self.unusedFor.indexOf(''d'') + 1) + ''0s'').getMilliseconds())
                        <= 315360000000)'
                    - message: 'maxOverlap has to be between 1m and 3650d: to end logins at once, run kubectl sluice revoke
                        user'
                      rule: '!has(self.maxOverlap) || !self.maxOverlap.matches(''^([0-9]{1,7}d([0-9]+(\\.[0-9]+)?(h|m|s|ms))*|([0-9]+(\\.[0-9]+)?(h|m|s|ms))+)$'')
                        || (((self.maxOverlap.contains(''d'') ? int(self.maxOverlap.substring(0, self.maxOverlap.indexOf(''d'')))
                        * 86400000 : 0) + duration(self.maxOverlap.substring(self.maxOverlap.indexOf(''d'') + 1) + ''0s'').getMilliseconds())
                        >= 60000 && ((self.maxOverlap.contains(''d'') ? int(self.maxOverlap.substring(0, self.maxOverlap.indexOf(''d'')))
                        * 86400000 : 0) + duration(self.maxOverlap.substring(self.maxOverlap.indexOf(''d'') + 1) + ''0s'').getMilliseconds())
                        <= 315360000000)'
                type: object
              regions:
                items:
                  maxLength: 63
                  minLength: 1
                  pattern: ^[A-Za-z0-9]([A-Za-z0-9._-]*[A-Za-z0-9])?$
                  type: string
                maxItems: 32
                minItems: 1
                type: array
                description: All regions in which the cluster stores data, by names of your choice (`eu`, `eu-central-1`).
                  Records of a Topic with `spec.residency` are copied here only if that list has all of these regions.
                x-kubernetes-list-type: set
              allowedNamespaces:
                description: Other namespaces whose objects may refer to this cluster; `*` is all.
                items:
                  maxLength: 63
                  minLength: 1
                  type: string
                maxItems: 1000
                type: array
              tenants:
                description: Namespaces whose objects may use only names in Kafka with certain prefixes. Other allowed namespaces
                  may use the names that are no tenant's, and the cluster's own namespace all names.
                items:
                  description: A namespace, and the names in Kafka that belong to it.
                  properties:
                    namespace:
                      description: The namespace. `allowedNamespaces` must allow it, too.
                      maxLength: 63
                      type: string
                      x-kubernetes-validations:
                      - rule: self.matches('^[a-z0-9]([a-z0-9-]*[a-z0-9])?$')
                        message: namespace has to be the name of one namespace, without a wildcard
                    prefixes:
                      description: Beginnings of the names of its topics, groups, transactional ids and users, such as `shop.`.
                        They can't overlap with those of another tenant.
                      items:
                        maxLength: 60
                        type: string
                        x-kubernetes-validations:
                        - rule: self.matches('^[a-zA-Z0-9][a-zA-Z0-9._-]*$')
                          message: 'a prefix starts with a letter or digit, has only letters, digits and "." "_" "-", and
                            no wildcard: for shop.* write shop.'
                      maxItems: 20
                      minItems: 1
                      type: array
                      x-kubernetes-list-type: set
                  required:
                  - namespace
                  - prefixes
                  type: object
                maxItems: 500
                type: array
                x-kubernetes-list-map-keys:
                - namespace
                x-kubernetes-list-type: map
            type: object
            x-kubernetes-validations:
            - message: set either nodePools (Sluice runs Kafka) or external (Kafka exists already)
              rule: has(self.external) != has(self.nodePools)
            - message: 'a cluster can''t change between nodePools and external: create another MessagingCluster'
              rule: has(self.external) == has(oldSelf.external)
            - message: at least one node pool needs the role controller
              rule: '!has(self.nodePools) || self.nodePools.exists(p, ''controller'' in p.roles)'
            - message: at least one node pool needs the role broker
              rule: '!has(self.nodePools) || self.nodePools.exists(p, ''broker'' in p.roles)'
            - fieldPath: .version
              message: 'unknown version: this release of Sluice runs Kafka 4.3.1, 4.4.0'
              rule: '!has(self.version) || self.version in [''4.3.1'', ''4.4.0'']'
            - message: 'Sluice doesn''t configure an external cluster: leave out version, image, config, allowShorterRetention,
                template, upgrade, maintenanceWindows, rebalance and failover'
              rule: '!has(self.external) || !(has(self.version) || has(self.image) || has(self.config) || has(self.allowShorterRetention)
                || has(self.template) || has(self.upgrade) || has(self.maintenanceWindows) || has(self.rebalance) || has(self.failover))'
            - message: 'an external cluster has its own listeners: leave out listeners, and set its addresses in external.bootstrapServers'
              rule: '!has(self.external) || self.listeners.all(l, l.name == ''tls'' && l.port == 9093 && l.type == ''ClusterIP''
                && l.authentication == ''TLS'')'
            - message: 'Sluice creates no NetworkPolicies or volumes for an external cluster, and deletes none: leave out
                networkPolicy and deletionPolicy'
              rule: '!has(self.external) || (self.networkPolicy.enabled && !has(self.networkPolicy.clientPeers) && self.deletionPolicy
                == ''Retain'')'
            - message: 'a cluster can''t be lowered to a single controller, and its only controller can''t be replaced by
                another one: set at least 3 controllers, in the same pool or in another one'
              rule: '!has(oldSelf.nodePools) || !has(self.nodePools) || self.nodePools.filter(p, ''controller'' in p.roles).map(p,
                p.replicas).sum() >= 3 || (oldSelf.nodePools.filter(p, ''controller'' in p.roles).all(p, self.nodePools.exists(q,
                q.name == p.name && q.replicas == p.replicas)) && self.nodePools.filter(p, ''controller'' in p.roles).all(p,
                oldSelf.nodePools.exists(q, q.name == p.name)))'
            - message: 'an odd number of controllers is needed: one controller more doesn''t help the cluster survive another
                failure'
              rule: '!has(self.nodePools) || self.nodePools.filter(p, ''controller'' in p.roles).map(p, p.replicas).sum()
                % 2 == 1'
            - message: 'two listeners have the same port: give each listener its own'
              rule: self.listeners.all(a, self.listeners.filter(b, a.port == b.port).size() == 1)
            - message: 'the listener names controller and replication are the operator''s own: choose another name'
              rule: self.listeners.all(a, !(a.name in ['controller', 'replication']))
            - message: 'keys needs Sluice''s classes in the brokers, which an external cluster doesn''t have: leave out keys'
              rule: '!has(self.external) || !has(self.keys)'
            - message: 'keys.users.inMaintenanceWindows would wait for ever: add maintenanceWindows, or leave it out'
              rule: '!has(self.keys) || !has(self.keys.users) || !has(self.keys.users.inMaintenanceWindows) || !self.keys.users.inMaintenanceWindows
                || (has(self.maintenanceWindows) && size(self.maintenanceWindows) > 0)'
            - message: 'a container in sidecars or initContainers uses the port of a listener, and all containers of a pod
                share its ports: choose another port'
              rule: '!has(self.template) || ((!has(self.template.sidecars) || self.template.sidecars.all(c, !has(c.ports)
                || c.ports.all(p, !self.listeners.exists(l, l.port == p.containerPort)))) && (!has(self.template.initContainers)
                || self.template.initContainers.all(c, !has(c.ports) || c.ports.all(p, !self.listeners.exists(l, l.port ==
                p.containerPort)))))'
            - message: 'a container in sidecars or initContainers uses the port of a listener, and all containers of a pod
                share its ports: choose another port'
              rule: '!has(self.nodePools) || self.nodePools.all(n, !has(n.template) || ((!has(n.template.sidecars) || n.template.sidecars.all(c,
                !has(c.ports) || c.ports.all(p, !self.listeners.exists(l, l.port == p.containerPort)))) && (!has(n.template.initContainers)
                || n.template.initContainers.all(c, !has(c.ports) || c.ports.all(p, !self.listeners.exists(l, l.port == p.containerPort))))))'
            - message: 'template.securityContext.runAsUser can''t be changed: the files on the volumes belong to the user
                that the pool began with. Put it back; for brokers, another pool can have another user'
              rule: '!has(self.nodePools) || !has(oldSelf.nodePools) || self.nodePools.all(n, oldSelf.nodePools.all(o, o.name
                != n.name || (has(n.template) ? n.template.?securityContext.?runAsUser.orValue(1001) : self.?template.?securityContext.?runAsUser.orValue(1001))
                == (has(o.template) ? o.template.?securityContext.?runAsUser.orValue(1001) : oldSelf.?template.?securityContext.?runAsUser.orValue(1001))))'
          status:
            description: Observed state of a cluster.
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
              clusterId:
                type: string
                description: Kafka's cluster id.
              version:
                type: string
                description: Kafka version that every node runs.
              formatVersion:
                type: string
                description: 'The oldest Kafka version that can read the cluster''s metadata: the version that the cluster
                  was formatted with, or whose feature levels were finalized since.'
              brokers:
                type: integer
                description: Number of brokers.
                format: int64
              nodes:
                description: Kafka nodes that Sluice runs.
                items:
                  description: One Kafka node.
                  properties:
                    id:
                      description: Kafka's node id.
                      type: integer
                      format: int64
                    name:
                      description: Name of the StatefulSet and the PersistentVolumeClaim.
                      type: string
                    pool:
                      description: Node pool.
                      type: string
                    ready:
                      description: Whether the pod is ready.
                      type: boolean
                    current:
                      description: Whether the pod runs what the spec asks for.
                      type: boolean
                    awaySince:
                      type: string
                      description: Since when the broker has been away; missing if it serves.
                    transfer:
                      description: 'What becomes of the broker''s replicas. `Filling`: the broker is new, and gets its share.
                        `Draining`: the spec no longer has it; it is removed when other brokers have all of its replicas.
                        `Replaced`: it has been away for too long, and other brokers have its replicas until it is back. `Balancing`:
                        replicas are being balanced over the brokers, as requested.'
                      enum:
                      - Filling
                      - Draining
                      - Replaced
                      - Balancing
                      type: string
                  required:
                  - id
                  - name
                  - pool
                  - ready
                  - current
                  type: object
                type: array
              listeners:
                description: Where clients connect.
                items:
                  description: Address at which clients connect to a listener.
                  properties:
                    name:
                      description: Name of the listener.
                      type: string
                    bootstrapServers:
                      description: Value for `bootstrap.servers`.
                      type: string
                  required:
                  - name
                  - bootstrapServers
                  type: object
                type: array
              storage:
                description: Usage of the brokers' disks. Sluice updates it when a disk becomes nearly full, and when it has
                  room again.
                items:
                  description: A broker's disk when `room` last changed, or its size.
                  properties:
                    broker:
                      description: Kafka's node id.
                      type: integer
                      format: int64
                    room:
                      description: '`Enough`; `Filling`: full within three days by the present growth; `Low`: less than a
                        tenth is free, or full within six hours.'
                      enum:
                      - Enough
                      - Filling
                      - Low
                      type: string
                    size:
                      description: Size of the volume.
                      type: string
                    used:
                      description: How much of the disk was used at that time; metrics have the present number.
                      type: string
                    fullAt:
                      type: string
                      description: When the disk will be full, by its growth at that time.
                  required:
                  - broker
                  - room
                  - size
                  - used
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - broker
                x-kubernetes-list-type: map
              uncleanElections:
                description: Unclean elections that were allowed, and their results.
                items:
                  description: An unclean election that was allowed.
                  properties:
                    topic:
                      description: The topic.
                      type: string
                    topicId:
                      description: Kafka's id of the topic.
                      type: string
                    partition:
                      description: The partition.
                      type: integer
                      format: int64
                    leaderEpoch:
                      description: Leader epoch in which the partition had no leader.
                      type: integer
                      format: int64
                    reason:
                      description: Why it was allowed.
                      type: string
                    abandoned:
                      description: Brokers whose return Sluice didn't wait for.
                      items:
                        type: integer
                        format: int64
                      type: array
                    allowedAt:
                      description: When Sluice recorded the consent, before it did anything.
                      type: string
                    leader:
                      type: integer
                      description: The broker that became leader; missing as long as there is none.
                      format: int64
                    overtaken:
                      default: false
                      description: True if Sluice can't tell whether the election took place, because leadership changed or
                        the topic was deleted while the operator was down.
                      type: boolean
                    audited:
                      default: false
                      description: Whether the result is in the audit log.
                      type: boolean
                  required:
                  - topic
                  - topicId
                  - partition
                  - leaderEpoch
                  - reason
                  - allowedAt
                  type: object
                type: array
              caSecretName:
                type: string
                description: Secret whose `ca.crt` clients trust.
              logins:
                type: boolean
                description: True when all nodes understand logins, so that Users' credentials can be rotated and revoked
                  (`spec.keys`). It stays true.
              upgrade:
                description: The latest upgrade.
                properties:
                  phase:
                    description: '`Progressing`, `RollingBack`, `RolledBack` (it isn''t tried again until the spec changes),
                      `Reverted` (the spec no longer asks for it), or `Complete`.'
                    enum:
                    - Progressing
                    - RollingBack
                    - RolledBack
                    - Reverted
                    - Complete
                    type: string
                  target:
                    description: 'Goal of the upgrade, as two hashes: of the spec, and of the release of Sluice that creates
                      the pods.'
                    type: string
                  what:
                    description: What the upgrade changes.
                    type: string
                  cause:
                    description: '`Spec`: the spec has changed. `Release`: another release of Sluice creates other pods from
                      the same spec; nodes are restarted in maintenance windows only, unless `atOnce`.'
                    enum:
                    - Spec
                    - Release
                    type: string
                    default: Spec
                  atOnce:
                    default: false
                    description: Whether somebody asked not to wait for a maintenance window.
                    type: boolean
                  fromVersion:
                    type: string
                    description: Kafka version of the nodes when it began.
                  toVersion:
                    type: string
                    description: Kafka version after the upgrade.
                  startedAt:
                    description: When it began.
                    type: string
                  endedAt:
                    type: string
                    description: When it was complete, or rolled back.
                  nodes:
                    description: Upgraded nodes that haven't been rolled back, in the order of their upgrade.
                    items:
                      description: A node that runs what is upgraded to.
                      properties:
                        id:
                          description: Kafka's node id.
                          type: integer
                          format: int64
                        since:
                          description: When its upgrade began.
                          type: string
                        ready:
                          default: false
                          description: Whether the node was ready at the latest check.
                          type: boolean
                        interruptions:
                          default: 0
                          description: How often it has ceased to be ready since it was upgraded, or since the last soak.
                          type: integer
                          format: int64
                        hopelessSince:
                          type: string
                          description: Since when it has been crashing, or without its image; missing otherwise.
                        behindSince:
                          type: string
                          description: Since when it has been ready without having caught up with the other nodes; missing
                            if it has caught up once.
                        caughtUp:
                          type: boolean
                          description: Whether it has caught up with the others since it was upgraded.
                      required:
                      - id
                      - since
                      type: object
                    type: array
                  soaked:
                    default: 0
                    description: Number of upgraded nodes when the latest soak had passed.
                    type: integer
                    format: int64
                  evidence:
                    description: Why the upgrade was rolled back.
                    items:
                      type: string
                    type: array
                  retry:
                    type: string
                    description: Token of the annotation `sluice.dev/upgrade-retry` when the upgrade began. Another value
                      retries the upgrade.
                required:
                - phase
                - target
                - what
                - startedAt
                type: object
              features:
                description: Feature levels that can be raised after upgrades. Until they are raised, you can go back to the
                  older version.
                items:
                  description: A feature level that can be raised, now that every node runs the new version.
                  properties:
                    name:
                      description: Name of the feature.
                      type: string
                    level:
                      description: Level that is finalised.
                      type: integer
                      format: int64
                    to:
                      description: Level to which it can be raised.
                      type: integer
                      format: int64
                    irreversible:
                      description: True if the level can't be lowered again, so that no older version can run the cluster
                        any more.
                      type: boolean
                  required:
                  - name
                  - level
                  - to
                  - irreversible
                  type: object
                type: array
              finalize:
                type: string
                description: Last value of the annotation `sluice.dev/upgrade-finalize` that Sluice has seen. To raise feature
                  levels again, set another value.
              roll:
                type: string
                description: Last value of the annotation `sluice.dev/roll` that Sluice has seen. To restart nodes again,
                  set another value.
              rebalance:
                type: string
                description: Last value of the annotation `sluice.dev/rebalance` that Sluice has seen. To rebalance again,
                  set another value.
            type: object
        x-kubernetes-validations:
        - rule: '!has(self.spec.nodePools) || self.metadata.name.matches(''^[a-z][a-z0-9-]*$'')'
          message: 'metadata.name of a cluster that Sluice runs may have lower-case letters, digits and - only, and starts
            with a letter: Services are named after it'
        - rule: '!has(self.spec.nodePools) || self.metadata.name.size() <= 40'
          message: 'metadata.name of a cluster that Sluice runs can''t be longer than 40 characters: Services are named after
            it'
        - rule: '!has(self.spec.nodePools) || self.spec.nodePools.all(p, self.metadata.name.size() + p.name.size() <= 46)'
          message: 'metadata.name and the name of a node pool together can''t be longer than 46 characters: pods are named
            after both; choose shorter ones'
    subresources:
      status: {}
    additionalPrinterColumns:
    - name: Version
      type: string
      jsonPath: .status.version
    - name: Brokers
      type: integer
      jsonPath: .status.brokers
    - name: Listeners
      type: string
      jsonPath: .status.listeners[*].bootstrapServers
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
