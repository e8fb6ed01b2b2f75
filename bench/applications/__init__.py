"""The benchmark of how real applications continue after switchovers, failovers and restores."""
