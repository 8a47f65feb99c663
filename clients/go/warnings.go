package tenure

// This file warns of settings that are valid, but most likely mistakes.

import (
	"fmt"
	"log/slog"
	"sync"
	"time"

	"tenure/internal/credentials"
)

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
