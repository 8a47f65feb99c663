package tenure

// This file lets a client continue when its token or certificate has been replaced in its file.

import (
	"crypto/tls"
	"errors"
	"time"

	"tenure/internal/credentials"
)

// errRenewed is the cause of a refusal that calls for an immediate retry.
var errRenewed = errors.New("the credential has been replaced since")

// identitySource supplies the current credentials of a client.
type identitySource struct {
	token credentials.Token
	tls   func(timeout time.Duration) *tls.Config // for a new connection; nil if no endpoint uses TLS
}

// identity has the credentials of one request.
type identity struct {
	token string
	tls   *tls.Config // a result of identitySource.tls; nil without TLS
}

// securedConn remembers the settings of its handshake.
type securedConn struct {
	*tls.Conn
	config *tls.Config
}

// failure returns the error for an error response. If the member has refused the credential, it
// reads the files again. That includes "forbidden", because a new token may have more rights.
func (m *member) failure(problem Problem, used identity) error {
	failure := &Error{Kind: problem.kind(), Problem: problem}
	switch {
	case !problem.is("unauthenticated", "forbidden"):
	case problem.is("unauthenticated") && used.tls != nil && used.tls != m.source.tls(connectTimeout):
		m.pool.CloseIdle()
		failure.cause = errRenewed
	case used.token != m.source.token.Read(connectTimeout):
		failure.cause = errRenewed
	}
	return failure
}
