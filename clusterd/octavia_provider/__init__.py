"""The provider driver and provider agent that run inside OpenStack's Octavia."""
