"""The recording agent under real Pacemaker and clusterd."""
