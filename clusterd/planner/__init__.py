"""The planner process, which runs the scheduler outside the daemon's event loop."""
