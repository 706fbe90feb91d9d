"""The simulator and all it runs, compiled to C for long hunts."""
