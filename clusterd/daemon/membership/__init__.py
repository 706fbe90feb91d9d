"""Bootstrap, join, start and leave a cluster; certificates and addresses."""
