"""The maintenance of an archive: verifying it, encrypting it again, extending locks and deleting what has expired."""
