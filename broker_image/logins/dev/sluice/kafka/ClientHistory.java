package dev.sluice.kafka;

import java.net.InetAddress;
import java.util.Collection;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;

/**
 * The latest clients of a login or an open listener on this node.
 *
 * <p>Times are those of {@link System#nanoTime}, so that a corrected clock changes nothing.
 */
final class ClientHistory {
    /** One more than a status lists, so that the operator can tell that there are more. */
    private static final int MOST_CLIENTS = 21;

    private final long began;
    /** When each of the latest clients last closed a connection, the earliest first. */
    private final Map<InetAddress, Long> left = new LinkedHashMap<>();

    ClientHistory(long began) {
        this.began = began;
    }

    synchronized void closedBy(InetAddress client) {
        left.remove(client);
        left.put(client, System.nanoTime());
        if (left.size() > MOST_CLIENTS) {
            left.remove(left.keySet().iterator().next());
        }
    }

    /**
     * The entries that README.md describes. Read {@code connected} before this call, and remove a connection only after
     * {@link #closedBy}, so that a client isn't missed while it leaves.
     */
    List<String> report(Collection<InetAddress> connected) {
        Map<InetAddress, Long> idle = idleSinceClosing();
        connected.forEach(client -> idle.put(client, 0L));
        if (idle.isEmpty()) {
            return List.of(millis(System.nanoTime() - began));
        }
        return idle.entrySet().stream()
                .map(entry -> Map.entry(entry.getKey().getHostAddress(), entry.getValue()))
                .sorted(Map.Entry.<String, Long>comparingByValue().thenComparing(Map.Entry.comparingByKey()))
                .limit(MOST_CLIENTS)
                .map(entry -> millis(entry.getValue()) + " " + entry.getKey())
                .toList();
    }

    private synchronized Map<InetAddress, Long> idleSinceClosing() {
        long now = System.nanoTime();
        Map<InetAddress, Long> idle = new HashMap<>();
        left.forEach((client, at) -> idle.put(client, now - at));
        return idle;
    }

    private static String millis(long nanos) {
        return Long.toString(TimeUnit.NANOSECONDS.toMillis(Math.max(0, nanos)));
    }
}
