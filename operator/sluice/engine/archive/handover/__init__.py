"""The primary's part in the promotion of a standby, as steps of the Archive's reconciler."""
