"""The speed of writing and restoring an archive, compared with a raw uploader and with another backup program."""
