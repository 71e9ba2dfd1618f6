apiVersion: v2
name: holdfast
description: A distributed SQL database for PostgreSQL clients
type: application
version: 0.6.0
appVersion: 0.6.0
kubeVersion: ">=1.30.0-0"
