{{- if .Values.tls.certManager.enabled -}}
# An authority for this cluster alone: each certificate that it signs for `node` or `root` gives full access.
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: holdfast-self-signed
  labels:
    {{- include "holdfast.labels" . | nindent 4 }}
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: holdfast-ca
  labels:
    {{- include "holdfast.labels" . | nindent 4 }}
spec:
  isCA: true
  commonName: Holdfast authority of {{ .Release.Namespace | trunc 40 }}
  secretName: holdfast-ca
  duration: 87600h
  privateKey:
    algorithm: ECDSA
    rotationPolicy: Never    # a renewed authority must accept the certificates of the old one
  issuerRef:
    name: holdfast-self-signed
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: holdfast
  labels:
    {{- include "holdfast.labels" . | nindent 4 }}
spec:
  ca:
    secretName: holdfast-ca
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: holdfast-node
  labels:
    {{- include "holdfast.labels" . | nindent 4 }}
spec:
  commonName: node
  secretName: {{ .Values.tls.secretName | quote }}
  dnsNames:
  - node
  - localhost
  - holdfast
  - holdfast.{{ .Release.Namespace }}
  - holdfast.{{ .Release.Namespace }}.svc
  - holdfast.{{ .Release.Namespace }}.svc.cluster.local
  {{- range .Values.tls.certManager.dnsNames }}
  - {{ quote . }}
  {{- end }}
  ipAddresses: [127.0.0.1]
  usages: [digital signature, server auth, client auth]
  privateKey:
    algorithm: ECDSA
    rotationPolicy: Always
  issuerRef:
    name: holdfast
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: holdfast-root
  labels:
    {{- include "holdfast.labels" . | nindent 4 }}
spec:
  commonName: root
  secretName: holdfast-root
  usages: [digital signature, client auth]
  privateKey:
    algorithm: ECDSA
    rotationPolicy: Always
  issuerRef:
    name: holdfast
{{- end }}
