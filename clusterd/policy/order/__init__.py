"""Create orderings between actions and propagate their effects (ORD rules)."""
