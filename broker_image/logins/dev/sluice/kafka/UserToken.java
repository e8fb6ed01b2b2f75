package dev.sluice.kafka;

import java.util.Set;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerToken;

/** A token that Kafka has checked, with the principal that its subject had at the login. */
final class UserToken implements OAuthBearerToken {
    final String principal;
    private final OAuthBearerToken token;
    private final String subject;

    UserToken(OAuthBearerToken token, String subject, String principal) {
        this.token = token;
        this.subject = subject;
        this.principal = principal;
    }

    /** Whether the subject still has that principal, and the token isn't revoked. */
    boolean isValid() {
        Subjects.Holder holder = Subjects.OF_NODE.holderOf(subject);
        Long issued = token.startTimeMs();
        return holder != null && holder.principal().equals(principal) && issued != null && issued >= holder.notBeforeMs();
    }

    @Override
    public String value() {
        return token.value();
    }

    @Override
    public Set<String> scope() {
        return token.scope();
    }

    @Override
    public long lifetimeMs() {
        return token.lifetimeMs();
    }

    @Override
    public String principalName() {
        return token.principalName();
    }

    @Override
    public Long startTimeMs() {
        return token.startTimeMs();
    }
}
