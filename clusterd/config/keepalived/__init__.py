"""Import the configuration of keepalived."""
