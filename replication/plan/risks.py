"""The risks that a file can accept in the failover and conflict reports."""

from enum import StrEnum


class Risk(StrEnum):
    """A standard fault of the failover report, or a fault that a guarantee excludes."""

    NODE_CRASH = "node-crash"
    NODE_HANG = "node-hang"
    SLOW_NETWORK = "slow-network"
    NODE_RESTART = "node-restart"
    NODE_ISOLATION = "node-isolation"
    ZONE_LOSS = "zone-loss"
    ZONE_ISOLATION = "zone-isolation"
    REGION_LOSS = "region-loss"
    REGION_ISOLATION = "region-isolation"
    CLOCK_SKEW = "clock-skew"
    CLOCK_DRIFT = "clock-drift"
    POWER_LOSS = "power-loss"
    DISK_LOSS = "disk-loss"
    EARLY_PURGE = "early-purge"
