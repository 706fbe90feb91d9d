"""The subcommands `clusterd install`, `uninstall`, `try` and `examples`."""
