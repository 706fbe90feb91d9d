"""Tests on virtual machines with their own kernel; see scripts/lab/README.md."""
