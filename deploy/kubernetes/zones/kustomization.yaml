# Spreads the members evenly over the zones. No member can run on a node without this label. The rule
# is not in ../base, because an update of the base would then stop a cluster on such nodes.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target: {kind: StatefulSet, name: tenure}
    patch: |
      - op: add
        path: /spec/template/spec/topologySpreadConstraints
        value:
          - topologyKey: topology.kubernetes.io/zone
            maxSkew: 1
            whenUnsatisfiable: DoNotSchedule
            # A zone still counts while its nodes are cordoned, so its member waits for them.
            nodeTaintsPolicy: Ignore
            labelSelector:
              matchLabels: {app.kubernetes.io/name: tenure}
