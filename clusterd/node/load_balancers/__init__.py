"""Keep this node's proxies in step with the state, and delay planned stops for them."""
