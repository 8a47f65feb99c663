package dial

import (
	"context"
	"net"
	"net/http/httptrace"
	"sync/atomic"
)

// Remote records which address of a host an HTTP request uses. It is safe for concurrent use.
type Remote struct {
	address atomic.Value // a string
}

type remoteKey struct{}

// Track returns a context whose requests record their address in r, each replacing the previous.
// Each request must use Trace.
func (r *Remote) Track(ctx context.Context) context.Context {
	return context.WithValue(ctx, remoteKey{}, r)
}

// Trace returns the context for one request, which passes its connection to onConnection. One trace
// also serves Track, because httptrace combines two traces by reflection, which is slow.
func Trace(ctx context.Context, onConnection func(net.Conn)) context.Context {
	r, isTracked := ctx.Value(remoteKey{}).(*Remote)
	if !isTracked {
		r = &Remote{}
	}
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn: func(string) { r.Set("") },
		GotConn: func(info httptrace.GotConnInfo) {
			address, _, _ := net.SplitHostPort(info.Conn.RemoteAddr().String())
			r.Set(address)
			onConnection(info.Conn)
		},
	})
}

// Address is empty if the request has no connection.
func (r *Remote) Address() string {
	address, _ := r.address.Load().(string)
	return address
}

// Set replaces the address.
func (r *Remote) Set(address string) { r.address.Store(address) }

// noteDialed records the address before the TLS handshake. A frozen server never completes the
// handshake, so GotConn does not report its address.
func noteDialed(ctx context.Context, address string) {
	if r, ok := ctx.Value(remoteKey{}).(*Remote); ok {
		// The request may have taken an idle connection in the meantime.
		r.address.CompareAndSwap("", address)
	}
}
