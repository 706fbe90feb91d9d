"""The demo: inject faults into a lab cluster and measure each outage."""
