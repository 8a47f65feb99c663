module tenure/kubelock

go 1.23.0

require (
	k8s.io/client-go v0.32.3
	tenure v0.0.0
)

replace tenure => ../
