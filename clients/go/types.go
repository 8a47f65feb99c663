package tenure

import "time"

// Millis is a duration as the API reports it, in milliseconds.
type Millis int64

// Duration converts m.
func (m Millis) Duration() time.Duration { return time.Duration(m) * time.Millisecond }

// State is a lease as a reader sees it.
type State struct {
	Name     string    `json:"name"`
	Held     *Grant    `json:"held"`     // nil if the lease is not held
	Cooldown *Cooldown `json:"cooldown"` // nil if the lease is not in a cooldown
	LastEnd  *End      `json:"last_end"` // nil if the history has no earlier grant
	Revision uint64    `json:"revision,string"`
}

// Grant describes the current holder of a lease.
type Grant struct {
	Holder    string `json:"holder"`
	Token     uint64 `json:"token,string"`
	Value     string `json:"value"`
	TTL       Millis `json:"ttl_ms"`
	Remaining Millis `json:"remaining_ms"`
	// HeldFor is the age of the grant.
	HeldFor Millis `json:"held_for_ms"`
	// Confirmed is false until a holder from the queue has accepted the grant.
	Confirmed bool `json:"confirmed"`
	// Ending is the operator's reason if the grant was revoked, and otherwise nil.
	Ending *string `json:"ending"`
}

// Cooldown is a time after a grant in which the lease cannot be claimed.
type Cooldown struct {
	Remaining Millis `json:"remaining_ms"`
	Admitted  string `json:"admitted"` // the only holder that may claim, if any
}

// End describes how a grant ended.
type End struct {
	Holder string `json:"holder"`
	Token  uint64 `json:"token,string"`
	// Why is expired, unconfirmed, released, transferred, revoked or restored.
	Why    string `json:"why"`
	Reason string `json:"reason"` // the operator's reason for a revoke
	Ago    Millis `json:"ago_ms"`
}

// Queue lists the waiters of a lease.
type Queue struct {
	Waiters []Waiter `json:"waiters"` // the first 1,000, in order
	Total   int      `json:"total"`   // the number of all waiters
	Pool    *Pool    `json:"pool"`    // nil unless the name has waiters for slots, or a held slot
}

// Pool lists the held slots of a pool, and the waiters for a slot.
type Pool struct {
	// Slots is the largest size that a waiter has asked for. It is 0 if there is no waiter.
	Slots   int        `json:"slots"`
	Held    []HeldSlot `json:"held"`
	Waiters []Waiter   `json:"waiters"` // the first 1,000, in order
	Total   int        `json:"total"`   // the number of all waiters for a slot
}

// HeldSlot is a slot of a pool, with its grant.
type HeldSlot struct {
	Slot   int    `json:"slot"`
	Holder string `json:"holder"`
	Token  uint64 `json:"token,string"`
}

// Waiter is a holder in the queue of a lease.
type Waiter struct {
	Holder string `json:"holder"`
	// Connected is false while the waiter is skipped. It keeps its place if it returns within 5 s.
	Connected bool `json:"connected"`
	// Waited is the time in the queue so far.
	Waited Millis `json:"waited_ms"`
	// Exact is false if Waited is only a lower bound, as after a change of the leader.
	Exact bool `json:"exact"`
}

// Problem is an error response of the cluster. docs/reference/api.md lists the codes and their fields.
type Problem struct {
	Code       string `json:"code"`
	Message    string `json:"message"`
	Field      string `json:"field"` // the invalid field of the request
	Name       string `json:"name"`  // the lease that prevented a claim of several
	Holder     string `json:"holder"`
	Token      uint64 `json:"token,string"`
	Remaining  Millis `json:"remaining_ms"`
	RetryAfter Millis `json:"retry_after_ms"`
	End        *End   `json:"end"`
	Revision   uint64 `json:"revision,string"`
}
