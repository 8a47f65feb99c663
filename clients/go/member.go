package tenure

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"time"
)

const pathHello = "/v1/hello"

// member sends HTTP requests to one endpoint. It follows no redirect and uses no proxy.
type member struct {
	url       string
	token     string
	transport *http.Transport
}

type welcome struct {
	Cluster      string   `json:"cluster"`
	Predecessors []string `json:"predecessors"`
}

func newMember(endpoint *url.URL, token string, tlsSource func() *tls.Config) *member {
	dialer := &net.Dialer{Timeout: connectTimeout}
	return &member{url: endpoint.String(), token: token, transport: &http.Transport{
		DialContext: dialer.DialContext,
		DialTLSContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			return (&tls.Dialer{NetDialer: dialer, Config: tlsSource()}).DialContext(ctx, network, address)
		},
		IdleConnTimeout:     idleTimeout,
		MaxIdleConnsPerHost: 64,
	}}
}

// open posts body, or sends a GET if body is nil. It returns the body of a successful response.
// The error is an *Error only if the member has sent an error response.
func (m *member) open(ctx context.Context, clusterID, path string, body *command) (io.ReadCloser, error) {
	request, err := m.newRequest(ctx, path, body)
	if err != nil {
		return nil, err
	}
	if clusterID != "" {
		// The transport reconnects unnoticed, and another cluster may have taken over the address.
		request.Header.Set("Tenure-Cluster", clusterID)
	}
	response, err := m.transport.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode == http.StatusOK {
		return response.Body, nil
	}
	var failure struct{ Error Problem }
	if decode(response.Body, &failure) != nil || failure.Error.Code == "" {
		return nil, fmt.Errorf("HTTP status %d without a Tenure error: check the port and scheme", response.StatusCode)
	}
	if response.StatusCode == http.StatusMisdirectedRequest {
		return nil, &Error{Kind: ErrUnavailable, cause: fmt.Errorf("%s: %s", m.url, failure.Error.Message)}
	}
	return nil, &Error{Kind: failure.Error.kind(), Problem: failure.Error}
}

func (m *member) newRequest(ctx context.Context, path string, body *command) (*http.Request, error) {
	method, header := http.MethodGet, http.Header{"User-Agent": {"tenure-go"}}
	var content bytes.Buffer
	if body != nil {
		method = http.MethodPost
		header.Set("Content-Type", "application/json")
		if err := json.NewEncoder(&content).Encode(body); err != nil {
			return nil, err
		}
	}
	if m.token != "" {
		header.Set("Authorization", "Bearer "+m.token)
	}
	request, err := http.NewRequestWithContext(ctx, method, m.url+path, &content)
	if err == nil {
		request.Header = header
	}
	return request, err
}

// exchange is open for a response in JSON.
func (m *member) exchange(ctx context.Context, clusterID, path string, body *command, result any) error {
	stream, err := m.open(ctx, clusterID, path, body)
	if err != nil {
		return err
	}
	return decode(stream, result)
}

func (m *member) hello(ctx context.Context, timeout time.Duration) (welcome, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("no response within %v", timeout))
	defer cancel()
	var w welcome
	err := m.exchange(ctx, "", pathHello, nil, &w)
	if problemOf(err).is("not_found") {
		// Servers without this path report their cluster in the list of members.
		err = m.exchange(ctx, "", "/v1/members?stale=true", nil, &w)
	}
	return w, err
}

// monitor pings the member until ctx ends, and calls abort if the member stops responding.
func (m *member) monitor(ctx context.Context, abort context.CancelCauseFunc) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(pingInterval):
		}
		if _, err := m.hello(ctx, pingTimeout); err != nil && problemOf(err).Code == "" {
			abort(fmt.Errorf("ping: %v", err))
		}
	}
}

func decode(body io.ReadCloser, result any) error {
	defer body.Close()
	data, err := io.ReadAll(io.LimitReader(body, responseMax))
	if err != nil {
		return err
	}
	return json.Unmarshal(data, result)
}
