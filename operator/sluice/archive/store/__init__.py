"""The object stores (S3, Azure and GCS) that contain archives: their interface, settings, errors and retries."""
