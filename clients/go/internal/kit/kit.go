// Package kit gives package tenuretest the constructors that package tenure does not export. Package
// tenure sets them. It imports this package, so its types appear here as any.
package kit

var (
	// PlainEndpoint returns HOST:PORT and the path prefix, if text is one endpoint without TLS.
	PlainEndpoint func(text string) (endpoint string, ok bool)
	// Namespace returns the given namespace, or else that of TENURE_NAMESPACE, or else the default.
	Namespace func(given string) (string, error)
	// Open returns a *tenure.Client for such an endpoint, and the client's namespace. An empty
	// namespace means that of TENURE_NAMESPACE. Open ignores all other variables.
	Open func(endpoint, namespace string) (client any, resolved string, err error)
	// Isolate registers the cluster of a connected *tenure.Client as that of a test. Until the call of
	// end, clients with endpoints from the environment can use only such clusters. sharedNamespace is
	// the test's namespace on a shared server, or else empty.
	Isolate func(client any, sharedNamespace string) (end func())
	// NewLease returns a *tenure.Lease without a cluster, and the functions that end it. With a slot,
	// name is that of the pool.
	NewLease func(name string, slot *int, token uint64) (lease any, lose func(), revoke func(reason string))
	// NewGroup turns a map[string]*tenure.Lease into a *tenure.Group.
	NewGroup func(leases any) any
)
