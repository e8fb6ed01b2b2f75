package dev.sluice.kafka;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import org.apache.kafka.common.errors.SerializationException;
import org.apache.kafka.common.security.auth.KafkaPrincipal;

/** The principal of a request on a listener without authentication. ACLs and quotas see it as the listener's User. */
final class OpenPrincipal extends KafkaPrincipal {
    /**
     * Stands where Kafka's own format has its version. A controller without this class therefore rejects a forwarded
     * request. With just another type of principal, it would apply the ACLs of User:*, and none of the limits.
     */
    private static final short FORMAT = -0x5100;

    final String listener;

    private OpenPrincipal(String listener, String user) {
        // Kafka doesn't ask the authorizer before it issues a delegation token, which would be a login without the
        // limits. It issues none to a principal that says that it has logged in with such a token.
        super(USER_TYPE, user, true);
        this.listener = listener;
    }

    static OpenPrincipal of(String listener) {
        String user = OpenListeners.OF_NODE.userOf(listener);
        return new OpenPrincipal(listener, user == null ? ANONYMOUS.getName() : user);
    }

    /** Whether the listener is marked as this User's now. */
    boolean isCurrent() {
        return getName().equals(OpenListeners.OF_NODE.userOf(listener));
    }

    byte[] serialize() {
        ByteArrayOutputStream bytes = new ByteArrayOutputStream();
        try (DataOutputStream output = new DataOutputStream(bytes)) {
            output.writeShort(FORMAT);
            output.writeUTF(listener);
            output.writeUTF(getName());
        } catch (IOException error) {
            throw new SerializationException("Failed to write the principal of the listener " + listener, error);
        }
        return bytes.toByteArray();
    }

    static boolean isSerializedIn(byte[] bytes) {
        return ByteBuffer.wrap(bytes).getShort() == FORMAT;
    }

    static OpenPrincipal deserialize(byte[] bytes) {
        try (DataInputStream input = new DataInputStream(new ByteArrayInputStream(bytes))) {
            input.skipBytes(Short.BYTES);
            String listener = input.readUTF();
            String user = input.readUTF();
            return new OpenPrincipal(listener, user);
        } catch (IOException error) {
            throw new SerializationException("Failed to read the principal of an open listener", error);
        }
    }
}
