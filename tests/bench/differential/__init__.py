"""Differential test of the scheduler against an installed `crm_simulate`."""
