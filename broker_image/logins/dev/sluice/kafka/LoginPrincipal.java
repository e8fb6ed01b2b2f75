package dev.sluice.kafka;

import java.util.function.BooleanSupplier;
import org.apache.kafka.common.security.auth.KafkaPrincipal;

/**
 * A principal that remembers its login or token. Kafka keeps the principal of a SASL connection for as long as that is
 * open, so the login is checked wherever the principal is used.
 */
final class LoginPrincipal extends KafkaPrincipal {
    private static final String REVOKED = "Revoked";

    private final String login;
    private final BooleanSupplier valid;

    LoginPrincipal(String name, String login) {
        this(name, login, () -> name.equals(Logins.OF_NODE.principalOf(login)));
    }

    private LoginPrincipal(String name, String login, BooleanSupplier valid) {
        super(USER_TYPE, name);
        this.login = login;
        this.valid = valid;
    }

    /** The principal of a token. A subject is never a principal itself: its issuer could name a super user. */
    static KafkaPrincipal ofToken(Object token, String subject) {
        if (token instanceof UserToken admitted) {
            return new LoginPrincipal(admitted.principal, subject, admitted::isValid);
        }
        return revoked(subject);
    }

    static KafkaPrincipal revoked(String login) {
        return new KafkaPrincipal(REVOKED, login);
    }

    /** The principal as it is, or one of the type Revoked if its login isn't valid now. */
    static KafkaPrincipal checked(KafkaPrincipal principal) {
        if (principal instanceof LoginPrincipal own && !own.valid.getAsBoolean()) {
            return revoked(own.login);
        }
        return principal;
    }

    static boolean isRevoked(KafkaPrincipal principal) {
        return REVOKED.equals(checked(principal).getPrincipalType());
    }
}
