"""Rules for records and offsets that several subjects share, such as the offset for a time or a key's partition."""
