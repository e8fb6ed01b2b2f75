"""User: a principal, its credentials, what it may do, and how much."""

from enum import StrEnum
from typing import Final

from pydantic import Field

from sluice.api.backpressure import BackpressureConsent, Slowed
from sluice.api.base import (
    ClusterReference,
    Model,
    SecretKeyReference,
    Status,
    Timestamp,
    cel,
    omit_default,
    pattern_message,
    rules,
)
from sluice.api.choices import AuthenticationType as AuthenticationType
from sluice.api.keys import REVOKE_ANNOTATION, ROTATE_ANNOTATION, FormerLogin, Login, NextLogin, UserKeys
from sluice.api.kind import CLUSTER_COLUMN, Kind, keep_cluster_rule, printer_column
from sluice.api.restarts import MOST_WORKLOADS, Restart, RestartWindow, WorkloadName
from sluice.api.tokens import LONGEST_SUBJECT, UserTokens

USER_NAME: Final = "^[a-zA-Z0-9._-]{1,64}$"
"""Names of principals that Sluice makes credentials for."""


class UserOrigin(StrEnum):
    """Origin of a principal."""

    CREATED = "Created"
    ADOPTED = "Adopted"


class ResourceType(StrEnum):
    """Kinds of resources that an ACL can be about."""

    TOPIC = "Topic"
    GROUP = "Group"
    CLUSTER = "Cluster"
    TRANSACTIONAL_ID = "TransactionalId"
    DELEGATION_TOKEN = "DelegationToken"  # noqa: S105 - a kind of resource
    USER = "User"


class PatternType(StrEnum):
    """Pattern type of an ACL's resource name."""

    LITERAL = "Literal"
    PREFIXED = "Prefixed"


class Operation(StrEnum):
    """Kafka's ACL operations."""

    ALL = "All"
    READ = "Read"
    WRITE = "Write"
    CREATE = "Create"
    DELETE = "Delete"
    ALTER = "Alter"
    DESCRIBE = "Describe"
    CLUSTER_ACTION = "ClusterAction"
    DESCRIBE_CONFIGS = "DescribeConfigs"
    ALTER_CONFIGS = "AlterConfigs"
    IDEMPOTENT_WRITE = "IdempotentWrite"
    CREATE_TOKENS = "CreateTokens"
    DESCRIBE_TOKENS = "DescribeTokens"
    TWO_PHASE_COMMIT = "TwoPhaseCommit"


class Permission(StrEnum):
    """Whether an ACL allows or denies; a denial wins."""

    ALLOW = "Allow"
    DENY = "Deny"


class Acl(Model):
    """One ACL."""

    model_config = rules(
        cel(
            "self.resource == 'Cluster' ? !has(self.name) : has(self.name)",
            "name is required for Topic, Group, TransactionalId, DelegationToken and User, and not allowed for Cluster",
        ),
    )

    resource: ResourceType = Field(description="Kind of the resource.")
    name: str | None = Field(
        default=None,
        min_length=1,
        max_length=1000,
        description="Name or prefix of the resource; `*` alone, with pattern Literal, means all resources of this kind.",
    )
    pattern: PatternType = Field(default=PatternType.LITERAL, description="How the name is compared.")
    operations: list[Operation] = Field(
        min_length=1, max_length=14, description="Operations that the ACL allows or denies."
    )
    permission: Permission = Field(default=Permission.ALLOW, description="Allow or Deny.")
    host: str = Field(
        default="*",
        min_length=1,
        max_length=253,
        description="IP address of the clients that the ACL applies to; `*` means all clients. Kafka 4.4 and later also "
        "accept a range, such as `10.0.0.0/8`.",
    )


class Quotas(Model):
    """Limits per broker (Kafka applies them on each broker by itself)."""

    producer_byte_rate: int | None = Field(
        default=None, ge=1, description="Bytes per second that the user may produce to each broker."
    )
    consumer_byte_rate: int | None = Field(
        default=None, ge=1, description="Bytes per second that the user may fetch from each broker."
    )
    request_percentage: int | None = Field(
        default=None,
        ge=1,
        description="Request processing time that the user may use on each broker, as a percentage of one thread.",
    )


class UserSpec(Model):
    """A principal and its permissions."""

    model_config = rules(
        cel(
            "has(self.userName) == has(oldSelf.userName) && (!has(self.userName) || self.userName == oldSelf.userName)",
            "userName can't be changed: create another User",
        ),
        cel(
            "!has(self.userName) || !self.userName.startsWith('sluice-')",
            "userName can't start with sluice-: such names are reserved for Sluice; choose another name",
        ),
        # Every User from before authentication External has such a name: the rule holds nothing up.
        cel(
            f"!has(self.userName) || self.authentication == 'External' || self.userName.matches('{USER_NAME}')",
            'userName is longer than 64 characters, or contains a character that isn\'t allowed: use only letters, digits and the characters "." "_" "-" (with authentication: External, it can be the name of any principal)',
        ),
        cel(
            "!has(self.keys) || self.authentication != 'External'",
            "with authentication: External, Sluice has no credentials to rotate: remove spec.keys",
        ),
        cel(
            "has(self.serviceAccountName) == (self.authentication == 'ServiceAccount')",
            "authentication: ServiceAccount and serviceAccountName have to be used together: set both or neither",
        ),
        cel(
            "has(self.subject) == (self.authentication == 'OIDC')",
            "authentication: OIDC and spec.subject have to be used together: set both or neither",
        ),
        cel(
            "!(self.authentication in ['ServiceAccount', 'OIDC']) || !has(self.keys) || !(has(self.keys.passwordLifetime) || has(self.keys.certificateLifetime))",
            "the lifetime of tokens is set by their issuer: remove keys.passwordLifetime and keys.certificateLifetime",
        ),
        cel(
            "!(has(self.restartOnRotation) || has(self.secretMountPath)) || self.authentication != 'External'",
            "with authentication: External, Sluice creates no Secret: remove restartOnRotation and secretMountPath",
        ),
        cel(
            "!has(self.restartWindows) || has(self.restartOnRotation)",
            "restartWindows has no effect without restartOnRotation: list workloads in restartOnRotation, or remove "
            "restartWindows",
        ),
        cel(
            "!has(self.passwordSecretRef) || self.authentication == 'SCRAM-SHA-512'",
            "passwordSecretRef requires authentication: SCRAM-SHA-512. Change authentication, or remove "
            "passwordSecretRef",
        ),
        cel(
            "!has(self.passwordSecretRef) || !has(self.keys) || !has(self.keys.passwordLifetime)",
            "Sluice never replaces the password in passwordSecretRef: remove keys.passwordLifetime",
        ),
        cel(
            "!has(self.passwordSecretRef) || !has(self.secretName) || self.secretName != self.passwordSecretRef.name",
            "secretName and passwordSecretRef have to refer to different Secrets, because Sluice writes the first "
            "and only reads the second",
        ),
        cel(
            "!has(self.adoptIn) || (has(self.adoptExisting) && self.adoptExisting)",
            "adoptIn has no effect without adoptExisting: true: set both, or remove adoptIn",
        ),
        cel(
            "self.authentication != 'None' || !has(self.keys)",
            "with authentication: None, the User has no credentials to rotate: remove spec.keys",
        ),
        cel(
            "self.authentication != 'None' || !(has(self.secretName) || has(self.secretMountPath) || has(self.restartOnRotation))",
            "with authentication: None, Sluice creates no Secret: remove secretName, secretMountPath and "
            "restartOnRotation",
        ),
        cel(
            "self.authentication != 'None' || !has(self.listener)",
            "with authentication: None, the listener names the User: remove spec.listener, and set user on the "
            "listener in the MessagingCluster",
        ),
        cel(
            "!has(self.strimziKeys) || !self.strimziKeys || self.authentication in ['TLS', 'SCRAM-SHA-512']",
            "strimziKeys requires authentication: TLS or SCRAM-SHA-512. Change authentication, or remove strimziKeys",
        ),
    )

    cluster_ref: ClusterReference = Field(description="The cluster that the user connects to.")
    user_name: str | None = Field(
        default=None,
        pattern=r"^[^*\x00-\x1f][^\x00-\x1f]*$",
        json_schema_extra=pattern_message(
            "userName begins with * (which means all users), or contains a line break: specify a single principal"
        ),
        min_length=1,
        max_length=500,
        description="Name of the principal (`User:<name>`). Default: the object's name. Allowed: letters, digits, `.`, `_` and"
        " `-`, at most 64 characters. With `authentication: External`, any name is allowed, such as `CN=shop,O=Example`.",
    )
    authentication: AuthenticationType = Field(
        default=AuthenticationType.TLS,
        description="How the user authenticates: a client certificate, a password (SCRAM), or a token from Kubernetes "
        "(`ServiceAccount`) or from another issuer (`OIDC`). Use `External` for credentials that are managed "
        "elsewhere. Sluice then manages only ACLs and quotas, creates no Secret, and doesn't change "
        "passwords. A User with `None` has no credentials and no Secret: its ACLs and quotas apply to every "
        "connection on the listeners that name it in `user`.",
    )
    password_secret_ref: SecretKeyReference | None = Field(
        default=None,
        description="With `authentication: SCRAM-SHA-512`: your own Secret that contains the password. Sluice reads it "
        "every 30 seconds, and never changes it. You need permission to read the Secret. Default: Sluice "
        "generates a password.",
    )
    service_account_name: str | None = Field(
        default=None,
        max_length=253,
        pattern=r"^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$",
        json_schema_extra=pattern_message(
            "serviceAccountName has to be the name of a ServiceAccount in the User's own namespace, without a "
            "namespace prefix"
        ),
        description="With `authentication: ServiceAccount`: clients log in as this user with a token of this "
        "ServiceAccount, which is in the same namespace.",
    )
    subject: str | None = Field(
        default=None,
        max_length=LONGEST_SUBJECT,
        pattern=r"^[^\x00-\x20]([^\x00-\x1f]*[^\x00-\x20])?$",
        json_schema_extra=pattern_message("subject has to be a single line, without leading or trailing spaces"),
        description="With `authentication: OIDC`: a client logs in as this user if its token has exactly this value in "
        "the claim set by the listener's `subjectClaim`.",
    )
    listener: str | None = Field(
        default=None,
        min_length=1,
        max_length=11,
        description="Listener of the cluster (`spec.listeners`) whose addresses are written to the User's Secret. Default: the listener that the Secret already uses. A new Secret gets a `ClusterIP` listener, if one has the User's type of authentication.",
    )
    acls: list[Acl] = Field(
        default_factory=list,
        max_length=200,
        description="ACLs of the user. Other ACLs of the same principal are deleted.",
    )
    adopt_existing: bool = Field(
        default=False,
        description="Allows Sluice to take over a principal whose passwords (SCRAM), ACLs or quotas in Kafka were "
        "created outside Sluice. Its password is replaced (except with `authentication: External`), so "
        "clients with the old password can no longer connect. Its ACLs and quotas are replaced with those of "
        "this object. Without this field, such a User reports `Conflict`. If the User has been applied to "
        "one Kafka cluster, a takeover in another also requires `adoptIn`. Sluice's own principal can't be "
        "taken over.",
    )
    adopt_in: str | None = Field(
        default=None,
        min_length=1,
        max_length=100,
        description="ID of the only Kafka cluster to which `adoptExisting` applies (`status.clusterId` of the "
        "MessagingCluster). Default: the cluster that the User was last applied to. Set it to take over a "
        "principal after you point the MessagingCluster to another Kafka cluster.",
    )
    quotas: Quotas | None = Field(default=None, description="Kafka quotas for this user.")
    backpressure: BackpressureConsent | None = Field(
        default=None, description="Conditions under which ConsumerGroups may throttle this user."
    )
    keys: UserKeys | None = Field(
        default=None,
        description="When the credentials are rotated. Each field overrides the same field in the cluster's "
        "`spec.keys.users`. An external cluster needs `spec.keys`.",
    )
    secret_name: str | None = Field(
        default=None,
        min_length=1,
        max_length=253,
        description="Name of the Secret that receives credentials and client configurations. Default: `<name>-kafka`.",
    )
    secret_mount_path: str | None = Field(
        default=None,
        max_length=200,
        pattern=r"^(/[A-Za-z0-9._-]+)+/?$",
        json_schema_extra=pattern_message(
            "secretMountPath has to be an absolute path of letters, digits and the characters . _ - such as /etc/kafka-user"
        ),
        description="Directory in which pods mount the Secret, such as `/etc/kafka-user`. If it is set, the Secret also "
        "contains client configurations that refer to the mounted files by path.",
    )
    strimzi_keys: bool = Field(
        default=False,
        json_schema_extra=omit_default(),
        description="Whether the Secret also has the keys that Strimzi writes: `sasl.jaas.config` for a password, or "
        "`user.p12` and `user.password` for a certificate. If the cluster has `keys.clientsCa`, a User that is "
        "created with this field also accepts existing certificates from that CA for its plain name.",
    )
    restart_on_rotation: list[WorkloadName] | None = Field(
        default=None,
        max_length=MOST_WORKLOADS,
        json_schema_extra={"x-kubernetes-list-type": "set"},
        description="Workloads in this namespace, such as `Deployment/billing`, `StatefulSet/NAME` or `DaemonSet/NAME`. "
        "Sluice restarts them one at a time when the credentials or trusted CAs in the Secret change. You "
        "need permission to patch them.",
    )
    restart_windows: list[RestartWindow] | None = Field(
        default=None,
        min_length=1,
        max_length=20,
        description="Time windows in which the restarts for `restartOnRotation` may start. A restart doesn't wait if the "
        "client's credentials become invalid before the next window. Default: any time.",
    )


class UserStatus(Status):
    """Observed state of the user."""

    user_name: str | None = Field(default=None, description="Name of the principal in Kafka.")
    cluster_id: str | None = Field(default=None, description="ID of the Kafka cluster in which the principal exists.")
    origin: UserOrigin | None = Field(
        default=None,
        description="Whether Sluice created the principal for this object (`Created`) or found it in Kafka (`Adopted`). With `authentication: External`, an adopted principal keeps its ACLs and quotas when the object is deleted. Missing if an earlier release of Sluice applied the object.",
    )
    secret_name: str | None = Field(default=None, description="Secret with credentials and client configurations.")
    original_name: str | None = Field(
        default=None,
        description="Name that the User had before it was renamed. The default name of its Secret and the path of its "
        "token are derived from this name, so that they remain the same for clients.",
    )
    certificate_not_after: Timestamp | None = Field(
        default=None, description="When the client certificate expires. It is renewed before that."
    )
    slowed: Slowed | None = Field(
        default=None,
        description="The quota that limits this user's writes. Present only while ConsumerGroups throttle the user.",
    )
    login: Login | None = Field(default=None, description="The current login (the credentials in the Secret).")
    next_login: NextLogin | None = Field(
        default=None, description="The login that is about to replace the one in the Secret."
    )
    former_logins: list[FormerLogin] = Field(
        default_factory=list, description="Logins that were replaced, and are still valid."
    )
    tokens: UserTokens | None = Field(
        default=None, description="The tokens with which clients can log in as this user."
    )
    tokens_revoke: str | None = Field(
        default=None,
        description=f"Value of `{REVOKE_ANNOTATION}` for which tokens are being revoked. Present only until every broker has confirmed the revocation.",
    )
    principals: list[str] = Field(
        default_factory=list,
        description="On an external cluster, with `spec.keys` or after a revocation: the principals that have this "
        "User's ACLs and quotas.",
    )
    restarts: list[Restart] = Field(default_factory=list, description="Workloads in `spec.restartOnRotation`.")
    rotate: str | None = Field(
        default=None, description=f"Last value of the annotation `{ROTATE_ANNOTATION}` that Sluice has carried out."
    )
    revoke: str | None = Field(
        default=None,
        description=f"Last value of the annotation `{REVOKE_ANNOTATION}` that Sluice has carried out on every broker that is available.",
    )
    revoked_passwords: list[str] = Field(
        default_factory=list,
        description="Truncated hashes of revoked passwords, made with a slow, salted hash function. Sluice refuses these "
        "passwords in `spec.passwordSecretRef`.",
    )
    ignored_requests: dict[str, str] | None = Field(
        default=None,
        description="Rotation and revocation requests (annotations) that Sluice couldn't carry out when they were made, "
        "for example because the cluster didn't support key rotation. They aren't carried out later.",
    )
    secret_repairs: int | None = Field(
        default=None,
        description="Number of consecutive rotations that were needed because something else had changed or deleted the "
        "Secret. Sluice stops after three.",
    )


USER: Final = Kind(
    "User",
    "users",
    "sus",
    UserSpec,
    UserStatus,
    noun="user",
    name_field="userName",
    kept_event="PrincipalKept",
    columns=(
        CLUSTER_COLUMN,
        printer_column("Authentication", ".spec.authentication"),
        printer_column("Secret", ".status.secretName"),
        printer_column("User", ".status.userName", wide=True),
        printer_column("Slowed", '.status.conditions[?(@.type=="Slowed")].reason', wide=True),
    ),
    object_rules=(
        keep_cluster_rule("User", "userName", "origin", "secretName"),
        cel(
            "has(self.spec.userName) || !self.metadata.name.startsWith('sluice-')",
            "metadata.name can't start with sluice- unless spec.userName is set: such names are reserved for Sluice",
        ),
        cel(
            "has(self.spec.userName) || self.metadata.name.size() <= 64",
            "metadata.name is longer than the 64 characters that a certificate's common name may have: set "
            "spec.userName",
        ),
    ),
)
