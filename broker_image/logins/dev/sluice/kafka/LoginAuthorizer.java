package dev.sluice.kafka;

import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.acl.AccessControlEntry;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.acl.AclOperation;
import org.apache.kafka.common.acl.AclPermissionType;
import org.apache.kafka.common.resource.PatternType;
import org.apache.kafka.common.resource.ResourcePattern;
import org.apache.kafka.common.resource.ResourceType;
import org.apache.kafka.metadata.authorizer.StandardAcl;
import org.apache.kafka.metadata.authorizer.StandardAuthorizer;
import org.apache.kafka.server.authorizer.Action;
import org.apache.kafka.server.authorizer.AuthorizableRequestContext;
import org.apache.kafka.server.authorizer.AuthorizationResult;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Kafka's authorizer, which also keeps logins and subjects current, reports logins' use, and denies revoked ones. */
public final class LoginAuthorizer extends StandardAuthorizer {
    private static final String USE = "LoginUse:";
    private static final Logger LOG = LoggerFactory.getLogger("kafka.authorizer.logger");

    @Override
    public void addAcl(Uuid id, StandardAcl acl) {
        Logins.OF_NODE.add(id, acl);
        Subjects.OF_NODE.add(id, acl);
        super.addAcl(id, acl);
    }

    @Override
    public void removeAcl(Uuid id) {
        super.removeAcl(id);
        Logins.OF_NODE.remove(id);
        Subjects.OF_NODE.remove(id);
    }

    @Override
    public void loadSnapshot(Map<Uuid, StandardAcl> acls) {
        Logins.OF_NODE.replace(acls);
        Subjects.OF_NODE.replace(acls);
        super.loadSnapshot(acls);
    }

    @Override
    public List<AuthorizationResult> authorize(AuthorizableRequestContext context, List<Action> actions) {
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
        return isRevoked(context) ? AuthorizationResult.DENIED : super.authorizeByResourceType(context, operation, type);
    }

    @Override
    public Iterable<AclBinding> acls(AclBindingFilter filter) {
        String asked = filter.entryFilter().principal();
        if (asked == null || !asked.startsWith(USE)) {
            return super.acls(filter);
        }
        return Logins.OF_NODE.of(asked.substring(USE.length())).stream()
                .flatMap(login -> uses(login).stream().map(said -> entry(asked, login, said)))
                .toList();
    }

    private static List<String> uses(Logins.Login login) {
        List<Map.Entry<String, Long>> clients = Logins.OF_NODE.clientsOf(login);
        if (clients.isEmpty()) {
            return List.of(millis(System.nanoTime() - login.known));
        }
        return clients.stream().map(client -> millis(client.getValue()) + " " + client.getKey()).toList();
    }

    private static String millis(long nanos) {
        return Long.toString(TimeUnit.NANOSECONDS.toMillis(Math.max(0, nanos)));
    }

    private static AclBinding entry(String asked, Logins.Login login, String said) {
        return new AclBinding(
                new ResourcePattern(ResourceType.USER, login.name, PatternType.LITERAL),
                new AccessControlEntry(asked, said, AclOperation.DESCRIBE, AclPermissionType.ALLOW));
    }

    private static boolean isRevoked(AuthorizableRequestContext context) {
        return LoginPrincipal.isRevoked(context.principal());
    }
}
