"""The self-fencing process: stops single-instance resources after quorum loss."""
