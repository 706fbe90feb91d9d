"""The tests: unit, golden, properties, sim, process, agents, lab, bench, tidy."""
