"""Backups, restores, and the stores that hold them."""
