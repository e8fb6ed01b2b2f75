package dev.sluice.kafka;

import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.regex.Pattern;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.metadata.authorizer.StandardAcl;

/**
 * The principals that subjects of tokens belong to, and from when their tokens count. README.md has the contract.
 *
 * <p>There is one table in a JVM, and every change can be repeated, as with {@link Logins}.
 */
final class Subjects {
    static final Subjects OF_NODE = new Subjects();

    private static final String HOLDER = "Token:";
    private static final String REVOKED = "TokensBefore:";
    private static final Pattern OURS = Pattern.compile(HOLDER + ".+|" + REVOKED + "[0-9]{1,15}");

    /** The principal of a subject, for tokens that were issued at {@code notBeforeMs} or later. */
    record Holder(String principal, long notBeforeMs) {}

    private final Map<Uuid, StandardAcl> byId = new HashMap<>();
    private final Map<String, Set<StandardAcl>> bySubject = new HashMap<>();
    private final Map<String, Holder> holders = new ConcurrentHashMap<>();

    /** Null unless exactly one principal has the subject. Called for every request. */
    Holder holderOf(String subject) {
        return holders.get(subject);
    }

    synchronized void add(Uuid id, StandardAcl acl) {
        if (put(id, acl)) {
            publish(acl.resourceName());
        }
    }

    synchronized void remove(Uuid id) {
        StandardAcl acl = byId.remove(id);
        if (acl != null) {
            bySubject.computeIfPresent(acl.resourceName(), (subject, acls) -> {
                acls.remove(acl);
                return acls.isEmpty() ? null : acls;
            });
            publish(acl.resourceName());
        }
    }

    /** Take a snapshot. Each subject goes from its former state to the new one in one step. */
    synchronized void replace(Map<Uuid, StandardAcl> acls) {
        byId.clear();
        bySubject.clear();
        acls.forEach(this::put);
        holders.keySet().retainAll(bySubject.keySet());
        bySubject.keySet().forEach(this::publish);
    }

    private boolean put(Uuid id, StandardAcl acl) {
        if (!Logins.isMark(acl) || !OURS.matcher(acl.principal()).matches()) {
            return false;
        }
        byId.put(id, acl);
        bySubject.computeIfAbsent(acl.resourceName(), subject -> new HashSet<>()).add(acl);
        return true;
    }

    private void publish(String subject) {
        Holder holder = holderIn(bySubject.getOrDefault(subject, Set.of()));
        holders.compute(subject, (key, former) -> holder);
    }

    private static Holder holderIn(Collection<StandardAcl> acls) {
        Set<String> principals = new HashSet<>();
        long seconds = 0;
        for (StandardAcl acl : acls) {
            if (acl.principal().startsWith(HOLDER)) {
                principals.add(acl.principal().substring(HOLDER.length()));
            } else {
                seconds = Math.max(seconds, Long.parseLong(acl.principal().substring(REVOKED.length())));
            }
        }
        return principals.size() == 1 ? new Holder(principals.iterator().next(), seconds * 1000) : null;
    }
}
