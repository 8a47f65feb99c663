package clock

import (
	"testing"
	"testing/synctest"
	"time"
)

// A clock that has run ahead stands still afterwards, and no belief expires in that time.
func TestFakeTimeDoesNotAdvanceTheClock(t *testing.T) {
	began := time.Now()
	before := Exact()
	synctest.Test(t, func(*testing.T) {
		for range 5000 {
			Now()
			time.Sleep(readingAgeMax / 2)
		}
	})
	counted := Exact() - before
	if passed := time.Since(began); counted > 2*passed {
		t.Errorf("the clock has counted %v in %v", counted, passed)
	}
}
