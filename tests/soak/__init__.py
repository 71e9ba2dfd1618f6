"""A cluster that does everything at once for hours, under faults. docs/contributing/soak.md is the manual."""
