"""Holdfast on Kubernetes: tests of the manifests, and scenarios on a real cluster."""
