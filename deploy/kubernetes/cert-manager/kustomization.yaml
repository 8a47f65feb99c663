# Lets cert-manager issue and renew the members' certificates.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - certificates.yaml
patches:
  - path: statefulset.yaml
