"""The storm: inject random, overlapping faults into a lab cluster."""
