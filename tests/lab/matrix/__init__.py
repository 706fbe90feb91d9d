"""The lab matrix: every kind of resource under every fault, on systemd hosts."""
