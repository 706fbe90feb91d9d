"""Run `examples/openstack` on lab hosts with systemd and Debian's packages."""
