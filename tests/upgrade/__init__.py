"""A rolling upgrade of real nodes, and the way back."""
