# The settings of your cluster. docs/reference/kubernetes.md has the procedures.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: tenure
resources:
  - ../base
images:
  - name: tenure
    newName: registry.example/tenure
    newTag: 0.1.5
replicas:
  - name: tenure
    count: 3
components:
  # Remove this if your nodes lack the label topology.kubernetes.io/zone.
  - ../zones
  # - ../cert-manager
