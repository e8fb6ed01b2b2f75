"""The archive writer, which continuously copies the records of a cluster's topics into a bucket."""
