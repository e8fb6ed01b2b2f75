package dev.sluice.kafka;

import java.io.Closeable;
import java.util.Locale;
import java.util.Map;
import org.apache.kafka.common.Configurable;
import org.apache.kafka.common.config.ConfigException;
import org.apache.kafka.common.security.auth.AuthenticationContext;
import org.apache.kafka.common.security.auth.KafkaPrincipal;
import org.apache.kafka.common.security.auth.KafkaPrincipalBuilder;

/**
 * Gives every request on a listener without authentication that listener's User, and notes the client's address.
 *
 * <p>It is a class of its own, so that an image without it can't start the listener and serve it as User:ANONYMOUS.
 * Kafka makes a builder for each connection, calls it for each request, and closes it at the end.
 */
public final class OpenPrincipalBuilder implements KafkaPrincipalBuilder, Configurable, Closeable {
    private static final String AUTHORIZER = "authorizer.class.name";

    private OpenListeners.Connection connection;
    private boolean closed;

    @Override
    public void configure(Map<String, ?> configs) {
        Object authorizer = configs.get(AUTHORIZER);
        if (!LoginAuthorizer.class.getName().equals(authorizer)) {
            throw new ConfigException(AUTHORIZER, authorizer, "an open listener requires Sluice's authorizer");
        }
    }

    @Override
    public KafkaPrincipal build(AuthenticationContext context) {
        String listener = context.listenerName().toLowerCase(Locale.ROOT);
        if (connection == null && !closed) {
            connection = OpenListeners.OF_NODE.opened(listener, context.clientAddress());
        }
        return OpenPrincipal.of(listener);
    }

    @Override
    public byte[] serialize(KafkaPrincipal principal) {
        return ((OpenPrincipal) principal).serialize();
    }

    @Override
    public KafkaPrincipal deserialize(byte[] bytes) {
        return OpenPrincipal.deserialize(bytes);
    }

    @Override
    public void close() {
        closed = true;
        if (connection != null) {
            OpenListeners.OF_NODE.closed(connection);
            connection = null;
        }
    }
}
