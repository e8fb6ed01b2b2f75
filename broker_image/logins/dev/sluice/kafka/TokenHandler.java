package dev.sluice.kafka;

import java.io.IOException;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import javax.security.auth.callback.Callback;
import javax.security.auth.callback.UnsupportedCallbackException;
import javax.security.auth.login.AppConfigurationEntry;
import org.apache.kafka.common.config.SaslConfigs;
import org.apache.kafka.common.errors.SaslAuthenticationException;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerToken;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallback;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler;

/** Kafka's check of a token's signature, issuer, audience and times. Then a User has to name the token's subject. */
public final class TokenHandler extends OAuthBearerValidatorCallbackHandler {
    /** Keeps the subjects of different issuers apart: the name of the file with the keys, up to its first dot. */
    private String realm;

    @Override
    public void configure(Map<String, ?> configs, String mechanism, List<AppConfigurationEntry> jaas) {
        super.configure(configs, mechanism, jaas);
        String url = (String) configs.get(SaslConfigs.SASL_OAUTHBEARER_JWKS_ENDPOINT_URL);
        realm = url.substring(url.lastIndexOf('/') + 1).split("\\.")[0];
    }

    @Override
    public void handle(Callback[] callbacks) throws IOException, UnsupportedCallbackException {
        super.handle(callbacks);
        for (Callback callback : callbacks) {
            if (callback instanceof OAuthBearerValidatorCallback validated && validated.token() != null) {
                validated.token(admit(validated.token()));
            }
        }
    }

    /** The client reads these messages. It has shown a genuine token, and learns only about its own subject. */
    private UserToken admit(OAuthBearerToken token) {
        String subject = realm + "/" + token.principalName();
        Subjects.Holder holder = Subjects.OF_NODE.holderOf(subject);
        if (holder == null) {
            throw new SaslAuthenticationException("no User has the subject " + token.principalName()
                    + ": create a User that names it, or see the conditions of that User");
        }
        UserToken admitted = new UserToken(token, subject, holder.principal());
        if (!admitted.isValid()) {
            throw new SaslAuthenticationException("tokens of " + token.principalName() + " from before "
                    + Instant.ofEpochMilli(holder.notBeforeMs()) + " are revoked: get a new token, or replace the pod");
        }
        return admitted;
    }
}
