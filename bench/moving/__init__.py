"""The benchmark of moving from Strimzi, which measures how much of real Strimzi clusters the conversion keeps."""
