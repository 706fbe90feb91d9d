"""What is wanted, `model.configuration`, in the scheduler's terms, `model.cib`."""
