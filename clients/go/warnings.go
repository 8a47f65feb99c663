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
	if isFromVariable && unexpanded.MatchString(namespace) {
		warnOnce(c.Logger, "TENURE_NAMESPACE is <%s>, and is used as it is: "+
			"check for kept quotes, a comment or a failed substitution", namespace)
	}
	for _, entry := range os.Environ() {
		name, _, _ := strings.Cut(entry, "=")
		if runtime.GOOS == "windows" { // It ignores the case of names.
			name = strings.ToUpper(name)
		}
		if strings.HasPrefix(name, "TENURE_N") && name != "TENURE_NAMESPACE" {
			warnOnce(c.Logger, "the variable %q is ignored: did you mean TENURE_NAMESPACE?", name)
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
