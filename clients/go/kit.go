package tenure

// This file has the parts of package tenuretest that need this package's private fields.

import (
	"context"
	"log/slog"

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
