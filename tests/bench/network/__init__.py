"""Compare clusterd, Pacemaker and keepalived on an imperfect network."""
