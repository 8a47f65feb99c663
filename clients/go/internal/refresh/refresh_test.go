package refresh

import (
	"context"
	"testing"
	"time"
)

// hang starts a load that is long overdue. The returned function ends it with a result.
func hang(v *Value[string]) (finish func(result string)) {
	results := make(chan string)
	cancelled, cancel := context.WithCancel(context.Background())
	cancel()
	_, _ = v.Get(cancelled, func() (string, error) { return <-results, nil })
	v.mu.Lock()
	defer v.mu.Unlock()
	load := v.loading
	load.overdue = time.Now().Add(-2 * overdueMax)
	return func(result string) {
		results <- result
		<-load.done
	}
}

func expectLast(t *testing.T, v *Value[string], want string) {
	t.Helper()
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.last == nil || *v.last != want {
		t.Fatalf("the last good result is not %q", want)
	}
}

func TestOverdueResultServesUnlessALaterOneExists(t *testing.T) {
	var v Value[string]
	first, second, third := hang(&v), hang(&v), hang(&v)
	first("first")
	expectLast(t, &v, "first")
	third("third")
	second("second")
	expectLast(t, &v, "third")
}
