"""Measures what one node needs for data that are many times larger than its memory."""
