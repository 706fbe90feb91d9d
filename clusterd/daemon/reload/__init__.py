"""Replace the daemon, the guard and the runner while resources keep running."""
