"""Scenarios and expectations for comparing agent calls with those of Pacemaker."""
