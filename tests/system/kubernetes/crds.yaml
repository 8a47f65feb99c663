# The fields of cert-manager's and the Prometheus Operator's resources that Tenure uses. The API
# server rejects any other field. Check a new field against those projects' own definitions.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: issuers.cert-manager.io}
spec:
  group: cert-manager.io
  scope: Namespaced
  names: {kind: Issuer, plural: issuers}
  versions:
    - name: v1
      served: true
      storage: true
      schema:
        openAPIV3Schema:
          type: object
          properties:
            spec:
              type: object
              properties:
                selfSigned: {type: object}
                ca: {type: object, properties: {secretName: {type: string}}}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: certificates.cert-manager.io}
spec:
  group: cert-manager.io
  scope: Namespaced
  names: {kind: Certificate, plural: certificates}
  versions:
    - name: v1
      served: true
      storage: true
      schema:
        openAPIV3Schema:
          type: object
          properties:
            spec:
              type: object
              required: [secretName, issuerRef]
              properties:
                secretName: &text {type: string}
                issuerRef: {type: object, properties: {name: *text, kind: *text, group: *text}}
                isCA: {type: boolean}
                commonName: {type: string, maxLength: 64}
                dnsNames: &texts {type: array, items: *text}
                uris: *texts
                usages:
                  type: array
                  items: {type: string, enum: [digital signature, server auth, client auth]}
                duration: *text
                renewBefore: *text
                privateKey: {type: object, properties: {algorithm: *text, rotationPolicy: *text}}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: podmonitors.monitoring.coreos.com}
spec:
  group: monitoring.coreos.com
  scope: Namespaced
  names: {kind: PodMonitor, plural: podmonitors}
  versions:
    - name: v1
      served: true
      storage: true
      schema:
        openAPIV3Schema:
          type: object
          properties:
            spec:
              type: object
              properties:
                selector:
                  type: object
                  properties:
                    matchLabels: {type: object, additionalProperties: &string {type: string}}
                podMetricsEndpoints:
                  type: array
                  items:
                    type: object
                    properties:
                      port: *string
                      path: *string
                      scheme: *string
                      interval: *string
                      relabelings:
                        type: array
                        items:
                          type: object
                          properties: {action: *string, targetLabel: *string, replacement: *string}
                      tlsConfig:
                        type: object
                        properties:
                          serverName: *string
                          keySecret: &key {type: object, properties: {name: *string, key: *string}}
                          ca: {type: object, properties: {secret: *key}}
                          cert: {type: object, properties: {secret: *key}}
                      authorization: {type: object, properties: {credentials: *key}}
