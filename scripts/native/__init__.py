"""Compile the simulator and the code it runs with mypyc, for long runs."""
