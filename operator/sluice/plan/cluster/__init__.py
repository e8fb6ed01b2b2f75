"""The desired state of a cluster's nodes, and the choice of the node that may restart now."""
