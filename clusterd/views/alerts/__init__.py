"""What an `Alert` resource sends, when, and from which node."""
