"""The rules by which the webhook and ``kubectl sluice check`` accept or reject an object, or warn about it."""
