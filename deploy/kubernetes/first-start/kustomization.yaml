# Lets the members bootstrap the cluster on empty volumes. Apply ../cluster as soon as they are
# ready. If this flag stayed and all volumes were lost, the cluster would grant held leases again.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../cluster
patches:
  - target: {kind: StatefulSet, name: tenure}
    patch: |
      - {op: add, path: /spec/template/spec/containers/0/args/-, value: --first-start}
