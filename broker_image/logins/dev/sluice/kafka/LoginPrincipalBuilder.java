package dev.sluice.kafka;

import java.io.Closeable;
import java.util.Map;
import java.util.Set;
import org.apache.kafka.common.Configurable;
import org.apache.kafka.common.security.auth.AuthenticationContext;
import org.apache.kafka.common.security.auth.KafkaPrincipal;
import org.apache.kafka.common.security.auth.KafkaPrincipalBuilder;
import org.apache.kafka.common.security.auth.SaslAuthenticationContext;
import org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder;
import org.apache.kafka.common.security.ssl.SslPrincipalMapper;

/**
 * Gives all logins and tokens of a principal that principal, and notes which logins have connections.
 *
 * <p>Kafka makes a builder for each connection, uses it in that connection's thread, and closes it at the end.
 */
public final class LoginPrincipalBuilder implements KafkaPrincipalBuilder, Configurable, Closeable {
    private static final String TOKENS = "OAUTHBEARER";
    private static final Set<String> SUPER_USERS = Set.of("sluice-node", "sluice-operator");
    private static final Set<String> INNER_LISTENERS = Set.of("REPLICATION", "CONTROLLER");

    private DefaultKafkaPrincipalBuilder standard = new DefaultKafkaPrincipalBuilder(null, null);
    private Logins.Connection connection;
    private boolean closed;

    @Override
    public void configure(Map<String, ?> configs) {
        Object rules = configs.get("ssl.principal.mapping.rules");
        SslPrincipalMapper mapper = SslPrincipalMapper.fromRules(rules == null ? "DEFAULT" : rules.toString());
        standard = new DefaultKafkaPrincipalBuilder(null, mapper);
    }

    @Override
    public KafkaPrincipal build(AuthenticationContext context) {
        String login = standard.build(context).getName();
        if (context instanceof SaslAuthenticationContext sasl && TOKENS.equals(sasl.server().getMechanismName())) {
            return LoginPrincipal.ofToken(sasl.server().getNegotiatedProperty(TOKENS + ".token"), login);
        }
        // The clients' CA may be somebody else's, who can issue certificates with any name.
        if (SUPER_USERS.contains(login) && !INNER_LISTENERS.contains(context.listenerName())) {
            return LoginPrincipal.revoked(login);
        }
        if (!closed && (connection == null || !connection.login.equals(login))) {
            disconnect();
            connection = Logins.OF_NODE.opened(login, context.clientAddress());
        }
        String principal = Logins.OF_NODE.principalOf(login);
        return new LoginPrincipal(principal == null ? login : principal, login);
    }

    /** For a request that is forwarded: the controller authorizes it, and doesn't learn the login. */
    @Override
    public byte[] serialize(KafkaPrincipal principal) {
        return standard.serialize(LoginPrincipal.checked(principal));
    }

    @Override
    public KafkaPrincipal deserialize(byte[] bytes) {
        return OpenPrincipal.isSerializedIn(bytes) ? OpenPrincipal.deserialize(bytes) : standard.deserialize(bytes);
    }

    @Override
    public void close() {
        closed = true;
        disconnect();
    }

    private void disconnect() {
        if (connection != null) {
            Logins.OF_NODE.closed(connection);
            connection = null;
        }
    }
}
