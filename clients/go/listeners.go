package tenure

import "sync"

// listeners limits how many abandoned claims stay open at one member. The client closes the others,
// but a stalled member can still execute them when it resumes. When an open claim ends, the member may
// have resumed, so the search for the grants of the closed claims starts.
type listeners struct {
	mu       sync.Mutex
	open     map[*attempt]bool // at most listenersMax
	searches []func()          // for the closed claims; empty if open is
}

// admit reports whether a may stay open. If not, the next call of remove starts search.
func (l *listeners) admit(a *attempt, search func()) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.open[a] && len(l.open) >= listenersMax {
		l.searches = append(l.searches, search)
		return false
	}
	if l.open == nil {
		l.open = map[*attempt]bool{}
	}
	l.open[a] = true
	return true
}

func (l *listeners) remove(a *attempt) {
	l.mu.Lock()
	delete(l.open, a)
	searches := l.searches
	l.searches = nil
	l.mu.Unlock()
	for _, search := range searches {
		search()
	}
}
