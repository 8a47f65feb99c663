package credentials

import (
	"crypto/tls"
	"slices"
	"sync/atomic"
	"time"
)

// ticketsMaxAge limits how long a full handshake can be resumed, however often its ticket is renewed.
const ticketsMaxAge = 24 * time.Hour

// ticketCache has the newest session ticket of any member, because every member accepts it.
// crypto/tls offers the ticket only to a host that the verified certificate names, and only until
// that certificate expires.
type ticketCache struct {
	newest atomic.Pointer[tls.ClientSessionState]
}

func (c *ticketCache) Get(string) (*tls.ClientSessionState, bool) {
	ticket := c.newest.Load()
	return ticket, ticket != nil
}

func (c *ticketCache) Put(_ string, ticket *tls.ClientSessionState) { c.newest.Store(ticket) }

// haveSameCertificates compares two results of load. A resumed handshake uses no certificates, so
// a ticket must not outlive those of its full handshake.
func haveSameCertificates(a, b *tls.Config) bool {
	return a.RootCAs.Equal(b.RootCAs) && slices.EqualFunc(a.Certificates, b.Certificates, func(a, b tls.Certificate) bool {
		return slices.EqualFunc(a.Certificate, b.Certificate, slices.Equal)
	})
}
