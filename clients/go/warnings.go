package tenure

// This file warns of settings that are valid, but most likely mistakes.

import (
	"fmt"
	"log/slog"
	"os"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"time"

	"tenure/internal/credentials"
)

// typoDistances has the variables that clients read, with the largest edit distance of a typo.
var typoDistances = map[string]int{
	"TENURE_ENDPOINTS": 2, "TENURE_NAMESPACE": 2, "TENURE_HOLDER": 2, "TENURE_ACCESS_FILE": 2,
	"TENURE_CREDENTIAL": 2, "TENURE_TOKEN_FILE": 2, "TENURE_TOKEN": 2,
	"TENURE_CA": 1, "TENURE_CERT": 1, "TENURE_KEY": 1,
}

var swappedPrefix = regexp.MustCompile("^(ETNURE|TNEURE|TEUNRE|TENRUE|TENUER)")

// unexpanded matches what is left of quotes, comments and substitutions.
var unexpanded = regexp.MustCompile("['\"`$#{}%«»‹›‘-‟\\pZ]")

// warned has the messages of warnOnce as keys.
var warned sync.Map

// warnOnce logs a message once in a process.
func warnOnce(log *slog.Logger, format string, args ...any) {
	message := fmt.Sprintf(format, args...)
	if _, isKnown := warned.LoadOrStore(message, true); !isKnown {
		log.Warn("tenure: " + message)
	}
}

// warnOfEnvironment expects a namespace that has been validated.
func (c Config) warnOfEnvironment(namespace string) {
	isFromVariable := c.Namespace == "" && os.Getenv("TENURE_NAMESPACE") != ""
	if isFromVariable && unexpanded.MatchString(namespace) && !credentials.IsSecret(namespace) {
		warnOnce(c.Logger, "TENURE_NAMESPACE is <%s>, and is used as it is: "+
			"check for kept quotes, a comment or a failed substitution", namespace)
	}
	for _, entry := range os.Environ() {
		name, _, _ := strings.Cut(entry, "=")
		if runtime.GOOS == "windows" { // It ignores the case of names.
			name = strings.ToUpper(name)
		}
		if typoDistances[name] != 0 || name == "TENURE_TOKENS" { // `tenure run` sets this one.
			continue
		}
		upper := strings.ToUpper(name)
		for known, distance := range typoDistances {
			if isWithinEdits(upper, known, distance) && hasOwnPrefix(upper) {
				warnOnce(c.Logger, "the variable %q is ignored: did you mean %s?", name, known)
			}
		}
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

// hasOwnPrefix allows one wrong letter or one swap in TENURE. SECURE_TOKEN belongs to another program.
func hasOwnPrefix(name string) bool {
	return isWithinEdits(name[:min(len(name), 6)], "TENURE", 1) || swappedPrefix.MatchString(name)
}

// isWithinEdits reports whether this many insertions, deletions and replacements can turn a into b.
func isWithinEdits(a, b string, edits int) bool {
	switch {
	case edits < 0:
		return false
	case a == "" || b == "":
		return len(a)+len(b) <= edits
	case a[0] == b[0]:
		return isWithinEdits(a[1:], b[1:], edits)
	default:
		return isWithinEdits(a[1:], b, edits-1) || isWithinEdits(a, b[1:], edits-1) ||
			isWithinEdits(a[1:], b[1:], edits-1)
	}
}
