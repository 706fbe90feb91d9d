"""Find out which release class the host can enforce for a running resource."""
