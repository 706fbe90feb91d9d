"""Random faults that overlap, for as long as one likes."""
