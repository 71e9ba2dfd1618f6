//! PostgreSQL's regular expressions.
