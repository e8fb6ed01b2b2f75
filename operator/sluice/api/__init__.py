"""The models of all kinds, from which the CRDs and the reference are generated."""
