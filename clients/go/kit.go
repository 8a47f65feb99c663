package tenure

// This file has the parts of package tenuretest that need this package's private fields. It also
// keeps tests from reaching a real cluster.

import (
	"context"
	"log/slog"
	"os"
	"sync"

	"tenure/internal/clock"
	"tenure/internal/kit"
)

func init() {
	kit.PlainEndpoint = func(text string) (string, bool) {
		endpoints, err := parseEndpoints("the test server", text)
		if err != nil || len(endpoints) != 1 || usesTLS(endpoints[0]) {
			return "", false
		}
		return endpoints[0].Host + endpoints[0].Path, true
	}
	kit.Namespace = func(given string) (string, error) { return Config{Namespace: given}.namespace() }
	kit.Open = func(endpoint, namespace string) (any, string, error) {
		namespace, err := kit.Namespace(namespace)
		if err != nil {
			return nil, "", err
		}
		endpoints, err := parseEndpoints("the test server", endpoint)
		if err != nil {
			return nil, "", err
		}
		c := newClient(newCluster(endpoints[:1], identitySource{}, slog.Default()))
		c.namespace = namespace
		return c, namespace, nil
	}
	kit.Isolate = func(client any, sharedNamespace string) func() {
		cluster := client.(*Client).cluster
		testClusters.Store(cluster, sharedNamespace)
		return func() { testClusters.Delete(cluster) }
	}
	kit.NewLease = func(name string, slot *int, token uint64) (any, func(), func(string)) {
		if slot != nil {
			name = slotName(name, *slot)
		}
		l := newFakeLease(reply{Name: name, Slot: slot, Token: token})
		return l, func() { l.noteEnd(&End{Token: token, Why: "revoked"}) }, l.noteRevoke
	}
	kit.NewGroup = func(leases any) any { return newGroup(context.Background(), leases.(map[string]*Lease)) }
}

func newFakeLease(grant reply) *Lease {
	holder := "tenuretest"
	c := &claimant{
		options: options{holder: &holder}, client: &Client{open: context.Background()},
		grant: grant,
	}
	l := newLease(context.Background(), c, belief{safeUntil: clock.Now() + ttlMax})
	close(l.settled)
	context.AfterFunc(l.ctx, l.cancelDependents)
	return l
}

func (l *Lease) isFake() bool { return l.claimant.client.cluster == nil }

// This section keeps a test with tenuretest from reaching a real cluster by accident, as through a
// package-level client and the variables of the developer's shell.

// origin says where the endpoints of a client come from.
type origin int

const (
	originProgram   origin = iota // Config.Endpoints
	originInherited               // the default, or the TENURE_ENDPOINTS that the process began with
	originSetenv                  // a later TENURE_ENDPOINTS, which may name a proxy for a test server
)

var (
	inheritedEndpoints = os.Getenv("TENURE_ENDPOINTS")

	// testClusters has the *cluster of each running server of tenuretest as a key. The value is the
	// test's namespace on a shared server, or else "".
	testClusters sync.Map
)

func (c Config) origin() origin {
	switch list := os.Getenv("TENURE_ENDPOINTS"); {
	case c.endpointList() != "":
		return originProgram
	case list == "" || list == inheritedEndpoints:
		return originInherited
	default:
		return originSetenv
	}
}

// checkIsolation returns an error if a running test forbids requests to the cluster with this id.
// An empty id asks whether the client may send a hello to learn it.
func (c *cluster) checkIsolation(m *member, id string) (err error) {
	if c.origin == originProgram || c.origin == originSetenv && id == "" {
		return nil
	}
	for key, namespace := range testClusters.Range {
		test := key.(*cluster)
		// The shell or the default may name a shared server, but not the test's namespace there.
		isServer := test.hasID(id) || test.list()[0].url == m.url
		if isServer && (namespace == "" || c.implicitNamespace == "" || namespace == c.implicitNamespace) {
			return nil
		}
		err = invalid("bad_request", "a tenuretest server is running, but this client has the endpoint %s from "+
			"TENURE_ENDPOINTS, TENURE_ACCESS_FILE or the default, and would use leases outside the test. "+
			"Nothing was done: use Server.Client, "+
			"create the client after Server.Setenv, or set Config.Endpoints", m.url)
	}
	return err
}
