"""The steps of Rewinds, which are ReplayJobs that change a consumer group's committed offsets."""
