"""Vector search beside pgvector."""
