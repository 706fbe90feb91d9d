"""The runner process: runs agents, keeps their results and watches resources."""
