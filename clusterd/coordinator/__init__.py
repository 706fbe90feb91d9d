"""The leader's role: manage membership, request plans and dispatch their operations."""
