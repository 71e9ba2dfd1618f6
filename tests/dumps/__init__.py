"""Random schemas whose dumps go from PostgreSQL 18 to Holdfast and back. docs/contributing/fuzzing.md describes the test."""
