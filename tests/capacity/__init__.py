"""Measures how many transactions a cluster processes while it grows under full load. docs/operate/scaling.md is the manual."""
