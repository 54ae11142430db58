package main

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestSchedule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, began := newSchedule(2), time.Now()
		for _, c := range []struct { // a batch reports one package each second
			name               string
			packages, reported int
			alone              bool
			begins             float64
		}{
			{"the first", 5, 5, false, 0},
			{"beside the last two packages", 4, 4, false, 3},
			{"alone", 1, 1, true, 7},
			{"after one that is alone", 9, 1, false, 8},
			{"after one that broke off", 1, 1, false, 9},
		} {
			s.start(&batch{alone: c.alone, packages: make([]string, c.packages)}, func(ended func()) {
				if got := time.Since(began).Seconds(); got != c.begins {
					t.Errorf("%s: begins after %v s, want %v", c.name, got, c.begins)
				}
				for range c.reported {
					time.Sleep(time.Second)
					ended()
				}
			})
		}
		if s.wait(); time.Since(began) != 10*time.Second {
			t.Errorf("ended after %s, want 10s", time.Since(began))
		}
	})
}
