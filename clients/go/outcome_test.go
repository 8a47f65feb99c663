package tenure

import (
	"testing"
	"time"

	"tenure/internal/clock"
)

func TestEndDuringASuspendLeavesTheOutcomeUnknown(t *testing.T) {
	c := call{refusal: &Problem{End: &End{Ago: 1000}}, unanswered: []*attempt{{sentAt: clock.Now()}}}
	c.body = &command{}
	clock.SimulateSuspend(2 * time.Second)
	if c.endedBeforeAttempts() {
		t.Error("an attempt from before the grant's end counts as refused")
	}
}
