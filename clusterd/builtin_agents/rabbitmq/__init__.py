"""Internals of the RabbitMQ agent: clustering rules, node control, Erlang RPC."""
