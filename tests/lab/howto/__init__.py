"""Tests that execute the commands of the how-to pages."""
