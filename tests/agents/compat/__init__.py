"""Run third-party agents through our executor, driven by external test cases."""
