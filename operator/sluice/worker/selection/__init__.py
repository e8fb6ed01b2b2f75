"""Selection and transformation of the records to copy."""
