package dev.sluice.kafka;

import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Collectors;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.acl.AccessControlEntry;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.acl.AclOperation;
import org.apache.kafka.common.acl.AclPermissionType;
import org.apache.kafka.common.resource.PatternType;
import org.apache.kafka.common.resource.Resource;
import org.apache.kafka.common.resource.ResourcePattern;
import org.apache.kafka.common.resource.ResourceType;
import org.apache.kafka.metadata.authorizer.StandardAcl;
import org.apache.kafka.metadata.authorizer.StandardAuthorizer;
import org.apache.kafka.server.authorizer.Action;
import org.apache.kafka.server.authorizer.AuthorizableRequestContext;
import org.apache.kafka.server.authorizer.AuthorizationResult;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Kafka's authorizer, which also keeps logins, subjects and open listeners current, reports their use, denies revoked
 * logins, and limits open listeners.
 */
public final class LoginAuthorizer extends StandardAuthorizer {
    private static final String LOGIN_USE = "LoginUse:";
    private static final String LISTENER_USE = "ListenerUse:";
    private static final Logger LOG = LoggerFactory.getLogger("kafka.authorizer.logger");
    /** The operator looks for this logger to learn that a node supports open listeners. */
    private static final Logger SUPPORT = LoggerFactory.getLogger("sluice.open-listeners");

    /** Its denial isn't logged, as in Kafka's own check. */
    private static final Action CREATE_ON_CLUSTER = new Action(
            AclOperation.CREATE,
            new ResourcePattern(ResourceType.CLUSTER, Resource.CLUSTER_NAME, PatternType.LITERAL),
            1,
            true,
            false);

    private volatile Set<String> superUsers = Set.of();

    @Override
    public void configure(Map<String, ?> configs) {
        super.configure(configs);
        String listed = Objects.toString(configs.get(SUPER_USERS_CONFIG), "");
        superUsers = Arrays.stream(listed.split(";")).map(String::trim).collect(Collectors.toSet());
        SUPPORT.debug("This node supports listeners without authentication");
    }

    @Override
    public void addAcl(Uuid id, StandardAcl acl) {
        Logins.OF_NODE.add(id, acl);
        Subjects.OF_NODE.add(id, acl);
        super.addAcl(id, acl);
        OpenListeners.OF_NODE.add(id, acl);
    }

    @Override
    public void removeAcl(Uuid id) {
        OpenListeners.OF_NODE.remove(id);
        super.removeAcl(id);
        Logins.OF_NODE.remove(id);
        Subjects.OF_NODE.remove(id);
    }

    @Override
    public void loadSnapshot(Map<Uuid, StandardAcl> acls) {
        Logins.OF_NODE.replace(acls);
        Subjects.OF_NODE.replace(acls);
        super.loadSnapshot(acls);
        OpenListeners.OF_NODE.replace(acls);
    }

    @Override
    public List<AuthorizationResult> authorize(AuthorizableRequestContext context, List<Action> actions) {
        if (context.principal() instanceof OpenPrincipal open) {
            return actions.stream().map(action -> authorizeOpen(context, open, action)).toList();
        }
        if (!isRevoked(context)) {
            return super.authorize(context, actions);
        }
        // Not left to the ACLs: those for User:* apply to principals of every type.
        if (actions.stream().anyMatch(Action::logIfDenied)) {
            LOG.info("Principal = {} is Denied from host = {}: the login has ended or was revoked",
                    LoginPrincipal.checked(context.principal()), context.clientAddress().getHostAddress());
        }
        return Collections.nCopies(actions.size(), AuthorizationResult.DENIED);
    }

    @Override
    public AuthorizationResult authorizeByResourceType(
            AuthorizableRequestContext context, AclOperation operation, ResourceType type) {
        if (context.principal() instanceof OpenPrincipal open && !hasUser(open)) {
            return AuthorizationResult.DENIED;
        }
        return isRevoked(context) ? AuthorizationResult.DENIED : super.authorizeByResourceType(context, operation, type);
    }

    @Override
    public Iterable<AclBinding> acls(AclBindingFilter filter) {
        String asked = filter.entryFilter().principal();
        if (asked != null && asked.startsWith(LOGIN_USE)) {
            return Logins.OF_NODE.of(asked.substring(LOGIN_USE.length())).stream()
                    .flatMap(login -> entries(asked, login.name, Logins.OF_NODE.reportUse(login)).stream())
                    .toList();
        }
        if (asked != null && asked.startsWith(LISTENER_USE)) {
            String listener = asked.substring(LISTENER_USE.length());
            return entries(asked, listener, OpenListeners.OF_NODE.reportUse(listener));
        }
        return super.acls(filter);
    }

    private AuthorizationResult authorizeOpen(AuthorizableRequestContext context, OpenPrincipal open, Action action) {
        if (!hasUser(open)) {
            return deny(context, open, action, "the listener has no User");
        }
        if (!OpenListenerLimits.permit(action, context.requestType())) {
            return deny(context, open, action, "no ACL can allow that without authentication");
        }
        // The limits have denied Kafka's own check of the cluster, so that it would ask about this topic.
        if (createsTopic(action) && askAcls(context, CREATE_ON_CLUSTER) == AuthorizationResult.ALLOWED) {
            return AuthorizationResult.ALLOWED;
        }
        return askAcls(context, action);
    }

    private boolean hasUser(OpenPrincipal open) {
        boolean privileged = open.getName().startsWith(OpenListenerLimits.OF_SLUICE) || superUsers.contains(open.toString());
        return open.isCurrent() && !privileged;
    }

    private AuthorizationResult askAcls(AuthorizableRequestContext context, Action action) {
        return super.authorize(context, List.of(action)).get(0);
    }

    private static boolean createsTopic(Action action) {
        return action.operation() == AclOperation.CREATE && action.resourcePattern().resourceType() == ResourceType.TOPIC;
    }

    private static AuthorizationResult deny(
            AuthorizableRequestContext context, OpenPrincipal open, Action action, String why) {
        if (action.logIfDenied()) {
            ResourcePattern resource = action.resourcePattern();
            LOG.info("Principal = {} is Denied operation = {} on {} {} from host = {} on the listener {}: {}",
                    open, action.operation(), resource.resourceType(), resource.name(),
                    context.clientAddress().getHostAddress(), open.listener, why);
        }
        return AuthorizationResult.DENIED;
    }

    private static List<AclBinding> entries(String asked, String name, List<String> uses) {
        ResourcePattern resource = new ResourcePattern(ResourceType.USER, name, PatternType.LITERAL);
        return uses.stream()
                .map(use -> new AccessControlEntry(asked, use, AclOperation.DESCRIBE, AclPermissionType.ALLOW))
                .map(entry -> new AclBinding(resource, entry))
                .toList();
    }

    private static boolean isRevoked(AuthorizableRequestContext context) {
        return LoginPrincipal.isRevoked(context.principal());
    }
}
