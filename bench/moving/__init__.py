"""The benchmark of moving in: how much of real Strimzi clusters the conversion keeps."""
