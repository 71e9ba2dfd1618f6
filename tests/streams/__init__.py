"""Change streams, with the real programs at their other end."""
