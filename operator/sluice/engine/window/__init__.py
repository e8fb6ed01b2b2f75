"""The reconciler of DeletedTopics, which keeps a topic during its deletion window, and restores or deletes it."""
