package dev.sluice.kafka;

import org.apache.kafka.common.security.auth.KafkaPrincipal;

/**
 * A principal that remembers its login. Kafka keeps the principal of a SASL connection for as long as that is open, so
 * the login is checked wherever the principal is used.
 */
final class LoginPrincipal extends KafkaPrincipal {
    private static final String REVOKED = "Revoked";

    private final String login;

    LoginPrincipal(String name, String login) {
        super(USER_TYPE, name);
        this.login = login;
    }

    /** The principal as it is, or one of the type Revoked if its login isn't valid now. */
    static KafkaPrincipal checked(KafkaPrincipal principal) {
        if (principal instanceof LoginPrincipal own && !own.getName().equals(Logins.OF_NODE.principalOf(own.login))) {
            return new KafkaPrincipal(REVOKED, own.login);
        }
        return principal;
    }

    static boolean isRevoked(KafkaPrincipal principal) {
        return REVOKED.equals(checked(principal).getPrincipalType());
    }
}
