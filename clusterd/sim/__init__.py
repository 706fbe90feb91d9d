"""Deterministic simulation of whole clusters, with fault injection and checkers."""
