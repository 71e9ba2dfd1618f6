"""Online schema changes, as clients see them."""
