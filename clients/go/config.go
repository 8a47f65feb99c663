package tenure

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/url"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"tenure/internal/credentials"
)

// Config configures a client. The zero value uses the same environment as the tenure command.
//
// The file in TENURE_ACCESS_FILE supplies the endpoints, the CA, the namespace and the token. These
// fields override it, and a client certificate replaces its token. A variable that contradicts the
// file is an error. A running client follows changes of the endpoints, the CA and the token in it.
type Config struct {
	// Endpoints are members of one cluster: HOST:PORT, or https://HOST:PORT for TLS. Behind a proxy,
	// a path prefix may follow. The default is TENURE_ENDPOINTS, or else 127.0.0.1:7400.
	Endpoints []string
	// Namespace contains all leases of this client. The default is TENURE_NAMESPACE, or else
	// "default".
	Namespace string
	// Holder is the name that readers of a lease see. The default is the first of TENURE_HOLDER,
	// the only name that the credential may use, and HOST:PID:RANDOM.
	Holder string
	// Credential is a bearer token. The default is TENURE_CREDENTIAL, or else the file in
	// TENURE_TOKEN_FILE. Requests follow a change of the file within a second, and at once if the
	// cluster refuses the old token.
	Credential string
	// CAFile, CertFile and KeyFile are paths of PEM files, which are read for each new connection.
	// The defaults are TENURE_CA, TENURE_CERT and TENURE_KEY.
	CAFile, CertFile, KeyFile string
	// TLS replaces the three files. Set its ClientSessionCache to resume TLS sessions.
	TLS *tls.Config
	// RequestTimeout limits each call that does not wait for a lease. The default is 5 s.
	RequestTimeout time.Duration
	// Logger receives warnings, such as each loss of a lease. The default is slog.Default().
	Logger *slog.Logger

	access credentials.AccessFile // set by Open
}

// badName matches white space at either end, a path segment "." or "..", or an invisible character.
var badName = regexp.MustCompile(`^\pZ|\pZ$|(^|/)\.\.?(/|$)|` +
	`[\p{Cc}\x{61c}\x{200b}-\x{200f}\x{2028}-\x{202e}\x{2060}-\x{206f}\x{feff}]`)

func isName(value string, limit int) bool {
	return value != "" && len(value) <= limit && utf8.ValidString(value) && !badName.MatchString(value)
}

func (c Config) namespace() (string, error) {
	namespace, err := nameOrVariable(c.Namespace, "TENURE_NAMESPACE", namespaceMax)
	inFile := c.access.Namespace
	switch {
	case err != nil || c.Namespace != "":
		return namespace, err
	case unexpanded.MatchString(namespace):
		return "", invalid("bad_name", "TENURE_NAMESPACE is <%s>, which has quotes, a comment or an unexpanded "+
			"variable. Nothing was done: give the bare name", namespace)
	case inFile != "" && (!isName(inFile, namespaceMax) || unexpanded.MatchString(inFile)):
		return "", invalid("bad_name", `%s: "namespace" is not a valid name`, c.access)
	case inFile != "" && namespace != inFile && applies("TENURE_NAMESPACE"):
		return "", c.contradiction("TENURE_NAMESPACE", fmt.Sprintf("has the namespace %q, and not %q", inFile, namespace))
	}
	return cmp.Or(namespace, inFile, "default"), nil
}

func (c Config) holder() (string, error) { return nameOrVariable(c.Holder, "TENURE_HOLDER", holderMax) }

// nameOrVariable returns the given name, or else that of the variable, or else "".
func nameOrVariable(given, variable string, limit int) (string, error) {
	value, isSet := os.LookupEnv(variable)
	if given != "" || !isSet {
		return given, nil
	}
	if isName(value, limit) {
		return value, nil
	}
	// An empty value is often a failed substitution. With the default namespace instead, this program
	// could run beside the holder in the intended one. The error omits the value, which may be a secret.
	return "", invalid("bad_name", "%s is not a valid name: give 1 to %d bytes of UTF-8 without surrounding "+
		`white space, invisible characters or the segments "." and "..", or unset it`, variable, limit)
}

func (c Config) cluster() (*cluster, error) {
	endpoints, err := c.endpoints()
	if err != nil {
		return nil, err
	}
	token, err := c.token(endpoints)
	if err != nil {
		return nil, err
	}
	tlsSource, err := c.tlsSource(endpoints)
	if err != nil {
		return nil, err
	}
	c.warnOfExpiry(token)
	cluster := newCluster(endpoints, identitySource{token, tlsSource}, c.Logger)
	if c.usesAccessEndpoints() {
		cluster.readEndpoints = c.endpointReader(endpoints, cluster.source)
	}
	return cluster, nil
}

func (c Config) endpointList() string { return strings.Join(c.Endpoints, ",") }

func (c Config) usesAccessEndpoints() bool {
	return c.access.Path != "" && cmp.Or(c.endpointList(), os.Getenv("TENURE_ENDPOINTS")) == ""
}

func (c Config) endpoints() ([]*url.URL, error) {
	if c.usesAccessEndpoints() {
		return accessEndpoints(c.access)
	}
	if list := c.endpointList(); list != "" {
		return parseEndpoints("Config.Endpoints", list)
	}
	return parseEndpoints("TENURE_ENDPOINTS", cmp.Or(os.Getenv("TENURE_ENDPOINTS"), "127.0.0.1:7400"))
}

func accessEndpoints(access credentials.AccessFile) ([]*url.URL, error) {
	return parseEndpoints(access.Field("endpoints"), strings.Join(access.Endpoints, ","))
}

// parseEndpoints quotes no entry in its error, because an entry may contain a password.
func parseEndpoints(setting, list string) ([]*url.URL, error) {
	var endpoints []*url.URL
	for text := range strings.SplitSeq(list, ",") {
		endpoint, ok := parseEndpoint(strings.TrimSpace(text))
		if !ok {
			return nil, fmt.Errorf("%s: entry %d is not an endpoint: write HOST:PORT, or https://HOST:PORT for TLS",
				setting, len(endpoints)+1)
		}
		endpoints = append(endpoints, endpoint)
	}
	return endpoints, nil
}

func parseEndpoint(text string) (*url.URL, bool) {
	if !strings.Contains(text, "://") {
		text = "http://" + text
	}
	u, err := url.Parse(strings.TrimSuffix(text, "/"))
	if err != nil || u.User != nil || !isHost(u.Hostname()) || u.RawQuery+u.Fragment != "" || !isPrefix(u.EscapedPath()) {
		return nil, false
	}
	scheme := map[string]string{"http": "http", "ws": "http", "https": "https", "wss": "https"}[u.Scheme]
	port := cmp.Or(u.Port(), "7400")
	number, err := strconv.ParseUint(port, 10, 16)
	lacksBrackets := strings.Contains(u.Hostname(), ":") && u.Host[0] != '['
	ok := scheme != "" && err == nil && number != 0 && !lacksBrackets
	return &url.URL{Scheme: scheme, Host: net.JoinHostPort(u.Hostname(), port), Path: u.Path}, ok
}

// isHost applies the limit of DNS for a label. That also keeps a pasted token from the resolver.
func isHost(host string) bool {
	isTooLong := func(label string) bool { return len(label) > hostLabelMax }
	return host != "" && !slices.ContainsFunc(strings.Split(host, "."), isTooLong)
}

var pathSegments = regexp.MustCompile(`^(/[\w.~-]+)*$`)

// isPrefix accepts only paths that need no escaping, and that no proxy normalizes.
func isPrefix(text string) bool {
	return text == "" || pathSegments.MatchString(text) && path.Clean(text) == text
}

func (c Config) token(endpoints []*url.URL) (credentials.Token, error) {
	token, err := credentials.LoadToken(c.Credential, c.Logger)
	if err == nil && !token.IsSet() && !c.hasCertificate() {
		token = c.access.Token(c.Logger)
	}
	return token, cmp.Or(err, checkTokenTransport(token, endpoints))
}

func checkTokenTransport(token credentials.Token, endpoints []*url.URL) error {
	for _, u := range endpoints {
		isLocal := u.Hostname() == "localhost" || net.ParseIP(u.Hostname()).IsLoopback()
		if token.IsSet() && !usesTLS(u) && !isLocal {
			return fmt.Errorf("sending a token to another machine requires TLS: write https://%s", u.Host+u.Path)
		}
	}
	return nil
}

func (c Config) hasCertificate() bool {
	if c.TLS != nil {
		return len(c.TLS.Certificates) > 0 || c.TLS.GetClientCertificate != nil
	}
	return cmp.Or(c.CertFile, os.Getenv("TENURE_CERT")) != ""
}

// tlsSource returns a function that supplies the TLS settings of each new connection.
func (c Config) tlsSource(endpoints []*url.URL) (func(time.Duration) *tls.Config, error) {
	files := credentials.Files{
		CA:     credentials.ChooseFile(c.CAFile, "CAFile", "TENURE_CA"),
		Cert:   credentials.ChooseFile(c.CertFile, "CertFile", "TENURE_CERT"),
		Key:    credentials.ChooseFile(c.KeyFile, "KeyFile", "TENURE_KEY"),
		Access: c.access,
	}
	if !slices.ContainsFunc(endpoints, usesTLS) {
		if c.TLS != nil || cmp.Or(files.CA.Path, files.Cert.Path, files.Key.Path) != "" {
			return nil, errors.New("certificates are set, but no endpoint uses TLS: add https://, or unset them")
		}
		return nil, nil
	}
	if c.TLS != nil {
		config := c.TLS.Clone()
		config.NextProtos = nil // Each dial chooses its protocols.
		return func(time.Duration) *tls.Config { return config }, nil
	}
	return files.Reloader(c.Logger)
}

func usesTLS(endpoint *url.URL) bool { return endpoint.Scheme == "https" }

func generateHolder() string {
	host, _ := os.Hostname()
	return fmt.Sprintf("%.64s:%d:%08x", cmp.Or(host, "localhost"), os.Getpid(), rand.Uint32())
}

// This section warns of settings that are valid, but most likely mistakes.

// warned has the messages of warnOnce as keys.
var warned sync.Map

// warnOnce logs a message once in a process.
func warnOnce(log *slog.Logger, format string, args ...any) {
	message := fmt.Sprintf(format, args...)
	if _, isKnown := warned.LoadOrStore(message, true); !isKnown {
		log.Warn("tenure: " + message)
	}
}

func (c Config) warnOfExpiry(token credentials.Token) {
	expiry, isFinal := token.FinalExpiry()
	if !isFinal {
		return
	}
	left := time.Until(expiry).Seconds()
	when := fmt.Sprintf("expires in %.0f s", left)
	if left < 0 {
		when = fmt.Sprintf("expired %.0f s ago", -left)
	}
	c.Logger.Warn("tenure: the credential is a JWT that " + when + ", and this client cannot replace it. No lease " +
		"can be extended after that time: set TENURE_TOKEN_FILE instead, and renew the JWT in that file")
}
