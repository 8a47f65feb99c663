# For nodes without the label topology.kubernetes.io/zone. Two members still never share a node.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target: {kind: StatefulSet, name: tenure}
    patch: |
      - {op: remove, path: /spec/template/spec/topologySpreadConstraints}
