"""The benchmark of a standby's speed, delay, switchovers and failovers, compared with MirrorMaker 2."""
