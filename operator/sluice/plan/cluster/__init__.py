"""Decisions about MessagingClusters: their nodes, listeners, volumes and settings, and which node may restart now."""
