package dev.sluice.kafka;

import java.net.InetAddress;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.metadata.authorizer.StandardAcl;

/**
 * The Users of listeners without authentication, and their clients on this node. README.md has the contract.
 *
 * <p>There is one table in a JVM, and every change can be repeated, as with {@link Logins}.
 */
final class OpenListeners {
    static final OpenListeners OF_NODE = new OpenListeners();

    private static final String MARK = "OpenListener:";

    /** An open connection. */
    static final class Connection {
        final String listener;
        final InetAddress client;

        Connection(String listener, InetAddress client) {
            this.listener = listener;
            this.client = client;
        }
    }

    private final long started = System.nanoTime();
    private final Map<Uuid, StandardAcl> marks = new HashMap<>();
    private volatile Map<String, Set<String>> usersByListener = Map.of();
    private final Set<Connection> open = ConcurrentHashMap.newKeySet();
    private final Map<String, ClientHistory> histories = new ConcurrentHashMap<>();

    /** Null unless exactly one User has the listener. Called for every request. */
    String userOf(String listener) {
        Set<String> users = usersByListener.getOrDefault(listener, Set.of());
        return users.size() == 1 ? users.iterator().next() : null;
    }

    Connection opened(String listener, InetAddress client) {
        Connection connection = new Connection(listener, client);
        open.add(connection);
        return connection;
    }

    void closed(Connection connection) {
        histories.computeIfAbsent(connection.listener, name -> new ClientHistory(started)).closedBy(connection.client);
        open.remove(connection);
    }

    /** Stores nothing, since the caller can make up any number of names. */
    List<String> reportUse(String listener) {
        List<InetAddress> connected = open.stream()
                .filter(connection -> connection.listener.equals(listener))
                .map(connection -> connection.client)
                .toList();
        return histories.getOrDefault(listener, new ClientHistory(started)).report(connected);
    }

    synchronized void add(Uuid id, StandardAcl acl) {
        if (isMark(acl)) {
            marks.put(id, acl);
            publish();
        }
    }

    synchronized void remove(Uuid id) {
        if (marks.remove(id) != null) {
            publish();
        }
    }

    /** Take a snapshot. Each listener goes from its former User to the new one in one step. */
    synchronized void replace(Map<Uuid, StandardAcl> acls) {
        marks.clear();
        acls.forEach((id, acl) -> {
            if (isMark(acl)) {
                marks.put(id, acl);
            }
        });
        publish();
    }

    private void publish() {
        usersByListener = marks.values().stream().collect(Collectors.groupingBy(
                StandardAcl::resourceName,
                Collectors.mapping(acl -> acl.principal().substring(MARK.length()), Collectors.toSet())));
    }

    private static boolean isMark(StandardAcl acl) {
        return Logins.isMark(acl) && acl.principal().startsWith(MARK);
    }
}
