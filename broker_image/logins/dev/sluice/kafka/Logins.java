package dev.sluice.kafka;

import java.net.InetAddress;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.regex.Pattern;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.acl.AclOperation;
import org.apache.kafka.common.acl.AclPermissionType;
import org.apache.kafka.common.resource.PatternType;
import org.apache.kafka.common.resource.ResourceType;
import org.apache.kafka.metadata.authorizer.StandardAcl;

/**
 * The valid logins of principals, and when each was last used on this node. README.md has the contract.
 *
 * <p>There is one table in a JVM, because Kafka gives principal builders no access to the authorizer. A node with both
 * roles has two authorizers, which apply each change one after the other: so every change can be repeated.
 */
final class Logins {
    static final Logins OF_NODE = new Logins();

    private static final String VALID = "Login:";
    private static final Pattern ISSUED = Pattern.compile(".+~[0-9a-f]{8}");

    /** A valid login. */
    static final class Login {
        final String name;
        final String principal;
        /** Begins when this node learns of the login. */
        private final ClientHistory history = new ClientHistory(System.nanoTime());

        Login(String name, String principal) {
            this.name = name;
            this.principal = principal;
        }
    }

    /** An open connection. */
    static final class Connection {
        final String login;
        final InetAddress client;

        Connection(String login, InetAddress client) {
            this.login = login;
            this.client = client;
        }
    }

    private final Map<Uuid, Login> byAcl = new HashMap<>();
    private final Map<String, Login> byName = new ConcurrentHashMap<>();
    private final Map<String, Set<Login>> byPrincipal = new ConcurrentHashMap<>();
    private final Map<String, Set<Connection>> open = new ConcurrentHashMap<>();

    /** The principal of a login; null if the login isn't valid. Called for every request. */
    String principalOf(String name) {
        // Read in the opposite order of add(), so that a principal's own name is never refused while it is added.
        boolean listed = byPrincipal.containsKey(name);
        Login login = byName.get(name);
        if (login != null) {
            return login.principal;
        }
        return listed || (name.indexOf('~') >= 0 && ISSUED.matcher(name).matches()) ? null : name;
    }

    /** Note a connection with any name: a principal's own name may become a listed login while it is open. */
    Connection opened(String name, InetAddress client) {
        Connection connection = new Connection(name, client);
        open.compute(name, (key, present) -> {
            Set<Connection> all = present == null ? ConcurrentHashMap.newKeySet() : present;
            all.add(connection);
            return all;
        });
        return connection;
    }

    void closed(Connection connection) {
        Login login = byName.get(connection.login);
        if (login != null) {
            login.history.closedBy(connection.client);
        }
        open.computeIfPresent(connection.login, (key, all) -> {
            all.remove(connection);
            return all.isEmpty() ? null : all;
        });
    }

    List<String> reportUse(Login login) {
        Set<Connection> connections = open.getOrDefault(login.name, Set.of());
        return login.history.report(connections.stream().map(connection -> connection.client).toList());
    }

    Set<Login> of(String principal) {
        return byPrincipal.getOrDefault(principal, Set.of());
    }

    synchronized void add(Uuid id, StandardAcl acl) {
        if (!isLogin(acl) || byAcl.containsKey(id)) {
            return;
        }
        Login login = new Login(acl.resourceName(), acl.principal().substring(VALID.length()));
        byAcl.put(id, login);
        byName.put(login.name, login);
        byPrincipal.computeIfAbsent(login.principal, principal -> ConcurrentHashMap.newKeySet()).add(login);
    }

    synchronized void remove(Uuid id) {
        Login login = byAcl.remove(id);
        if (login == null) {
            return;
        }
        byName.remove(login.name, login);
        Set<Login> left = byPrincipal.get(login.principal);
        left.remove(login);
        if (left.isEmpty()) {
            byPrincipal.remove(login.principal);
        }
    }

    /** Take a snapshot. Logins that are valid before and after it are valid all the time. */
    synchronized void replace(Map<Uuid, StandardAcl> acls) {
        acls.entrySet().stream()
                .filter(entry -> isLogin(entry.getValue()))
                .sorted(Comparator.comparing(entry -> !isOwnName(entry.getValue())))
                .forEachOrdered(entry -> add(entry.getKey(), entry.getValue()));
        List<Uuid> gone = new ArrayList<>(byAcl.keySet());
        gone.removeIf(acls::containsKey);
        gone.forEach(this::remove);
    }

    private static boolean isOwnName(StandardAcl acl) {
        return acl.principal().equals(VALID + acl.resourceName());
    }

    private static boolean isLogin(StandardAcl acl) {
        return isMark(acl) && acl.principal().startsWith(VALID);
    }

    /** Whether an ACL has the shape of those in which Sluice writes something down for brokers. */
    static boolean isMark(StandardAcl acl) {
        return acl.resourceType() == ResourceType.USER
                && acl.patternType() == PatternType.LITERAL
                && acl.host().equals("*")
                && acl.operation() == AclOperation.DESCRIBE
                && acl.permissionType() == AclPermissionType.ALLOW;
    }
}
