package tenure

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
)

// Paths of the calls that change state.
const (
	pathClaim    = "/v1/claim"
	pathAcquire  = "/v1/acquire"
	pathExtend   = "/v1/extend"
	pathRelease  = "/v1/release"
	pathTransfer = "/v1/transfer"
	pathRevoke   = "/v1/revoke"

	pathReport      = "/v1/jobs/report"
	pathRegisterJob = "/v1/jobs/register"
	pathStuck       = "/v1/stuck"
)

func hasEmptyReply(path string) bool {
	return path == pathReport || path == pathRegisterJob || path == pathStuck
}

// command is the body of a call that changes state.
type command struct {
	Namespace string   `json:"namespace,omitempty"`
	Name      string   `json:"name,omitempty"`
	Names     []string `json:"names,omitempty"`
	Holder    string   `json:"holder,omitempty"`
	Instance  uint64   `json:"instance,string,omitempty"`
	Seq       uint64   `json:"seq,string,omitempty"`
	Token     uint64   `json:"token,string,omitempty"`
	Slots     int      `json:"slots,omitempty"`
	Value     *string  `json:"value,omitempty"`
	To        string   `json:"to,omitempty"`
	Why       string   `json:"why,omitempty"`
	Now       bool     `json:"now,omitempty"`
	TTL       int64    `json:"ttl_ms,omitempty"`
	Cooldown  int64    `json:"cooldown_ms,omitempty"`
	Deadline  int64    `json:"deadline_ms,omitempty"`
	Timeout   *int64   `json:"timeout_ms,omitempty"`
	Standby   bool     `json:"standby,omitempty"`
	Direct    bool     `json:"direct,omitempty"`

	// The fields of a report or a registration.
	Occurrence string `json:"occurrence,omitempty"`
	StartedAt  int64  `json:"started_at_ms,omitempty"`
	Ran        *int64 `json:"ran_ms,omitempty"`
	Outcome    string `json:"outcome,omitempty"`
	Cron       string `json:"cron,omitempty"`
	Zone       string `json:"zone,omitempty"`
	Date       int64  `json:"now_ms,omitempty"`

	// The fields around a report. The report of stuck work also has a reason.
	Report   *command `json:"report,omitempty"`
	Reason   string   `json:"reason,omitempty"`
	MaxTime  int64    `json:"max_time_ms,omitempty"`
	Attempts *int     `json:"attempts,omitempty"`
}

// reply is the successful response to a command.
type reply struct {
	Name        string  `json:"name"`
	Token       uint64  `json:"token,string"`
	Slot        *int    `json:"slot"`
	TTL         Millis  `json:"ttl_ms"`
	Hold        Millis  `json:"hold_ms"`
	ExtendAfter Millis  `json:"extend_after_ms"`
	Confirmed   bool    `json:"confirmed"`
	Grants      []reply `json:"grants"`
}

// fits reports whether r is about the leases or the token that c names.
func (r reply) fits(c *command) bool {
	switch {
	case c.Report != nil || c.Reason != "" || c.Cron != "":
		return true // The response to a report or a registration names nothing.
	case c.Token != 0:
		return r.Token == c.Token && (c.TTL == 0 || r.TTL > 0)
	case c.Names != nil:
		return slices.EqualFunc(r.Grants, c.Names, reply.grants)
	case c.Slots != 0:
		return r.Slot != nil && *r.Slot < c.Slots && r.grants(slotName(c.Name, *r.Slot))
	default:
		return r.grants(c.Name)
	}
}

func (r reply) grants(name string) bool {
	return r.Token != 0 && r.TTL > 0 && mayEqual(name, r.Name)
}

// isOneStep reports whether the grants have consecutive tokens, as those of one step do. A gap
// means that a retry has taken a lease again whose first grant had ended.
func (r reply) isOneStep() bool {
	for i, grant := range r.Grants {
		if grant.Token != r.Grants[0].Token+uint64(i) {
			return false
		}
	}
	return true
}

func slotName(pool string, slot int) string { return fmt.Sprintf("%s/%d", pool, slot) }

// mayEqual reports whether the name in a response may be the normalized form of the name that we
// sent. The cluster normalizes names to Unicode NFC, which the standard library cannot do. Only
// ASCII is certain to stay unchanged.
func mayEqual(ours, theirs string) bool { return ours == theirs || !isASCII(ours) }

func isASCII(text string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool { return r > unicode.MaxASCII })
}
