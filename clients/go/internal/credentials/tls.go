package credentials

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"tenure/internal/clock"
	"tenure/internal/refresh"
)

// Files has the cluster's CA and, optionally, a client certificate and its key.
type Files struct {
	CA, Cert, Key File
	Access        AccessFile // supplies the CA if CA is unset
}

// Reloader loads the files, and returns a function that loads them again for a new connection.
// While the files are unusable, as in the middle of a renewal, or while their file system hangs, it
// returns the previous result.
// Results with the same certificates share their session tickets.
func (f Files) Reloader(log *slog.Logger) (func(timeout time.Duration) *tls.Config, error) {
	first, err := f.load()
	if err != nil {
		return nil, err
	}
	var (
		loaded  = refresh.Of(first)
		warned  atomic.Bool
		mu      sync.Mutex
		current = first.Clone()
		since   = clock.Now() // when the ticket cache of current was created
	)
	current.ClientSessionCache = new(ticketCache)
	reload := func() (*tls.Config, error) {
		config, err := f.load()
		if !warned.Swap(err != nil) && err != nil {
			log.Warn("tenure: the changed certificates are unusable; keeping the previous ones", "error", err)
		}
		return config, err
	}
	return func(timeout time.Duration) *tls.Config {
		config, _ := loaded.GetWithin(context.Background(), timeout, reload) // With a last good result, Get cannot fail.
		mu.Lock()
		defer mu.Unlock()
		if !haveSameCertificates(config, current) || clock.Now()-since >= ticketsMaxAge {
			current, since = config.Clone(), clock.Now()
			current.ClientSessionCache = new(ticketCache)
		}
		return current
	}, nil
}

func (f Files) load() (*tls.Config, error) {
	if f.CA.Path == "" && f.Access.ca == "" {
		return nil, errors.New("an https endpoint needs the cluster's CA: set Config.CAFile or TENURE_CA")
	}
	if (f.Cert.Path == "") != (f.Key.Path == "") {
		return nil, errors.New("set both the client certificate and its key (TENURE_CERT, TENURE_KEY), or neither")
	}
	roots, err := f.loadCA()
	if err != nil {
		return nil, err
	}
	config := &tls.Config{MinVersion: tls.VersionTLS13, RootCAs: roots}
	if f.Cert.Path == "" {
		return config, nil
	}
	cert, err := f.Cert.read()
	if err != nil {
		return nil, err
	}
	key, err := f.Key.readSecret()
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair([]byte(cert), []byte(key))
	if err != nil || !isCompletePEM(cert) { // err can quote the files.
		return nil, fmt.Errorf("%s must hold a certificate in PEM, and %s must hold that certificate's "+
			"private key in PEM, without a password", f.Cert, f.Key)
	}
	config.Certificates = []tls.Certificate{pair}
	return config, nil
}

func (f Files) loadCA() (*x509.CertPool, error) {
	if f.CA.Path == "" {
		current, err := f.Access.ReadAgain()
		if err != nil {
			return nil, err
		}
		return parseCA(current.Field("ca"), current.ca)
	}
	text, err := f.CA.read()
	if err != nil {
		return nil, err
	}
	return parseCA(f.CA.String(), text)
}

func parseCA(source, text string) (*x509.CertPool, error) {
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM([]byte(text)) || !isCompletePEM(text) {
		return nil, fmt.Errorf("%s must hold complete certificates in PEM, with their line breaks", source)
	}
	return roots, nil
}
