"""Scheduler output: transition graph, summary, scores and Graphviz text."""
