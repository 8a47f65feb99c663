# Lets the members bootstrap the cluster on empty volumes. Apply ../cluster as soon as they are
# ready: a member that has run refuses this flag, so no pod can restart until then.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../cluster
patches:
  - target: {kind: StatefulSet, name: tenure}
    patch: |
      - {op: add, path: /spec/template/spec/containers/0/args/-, value: --first-start}
