"""Runs tests with tiny thresholds that are drawn from a seed. See docs/contributing/thresholds.md."""
