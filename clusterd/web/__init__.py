"""The web process, `clusterd-web`: REST API, Octavia API and dashboard."""
