package archtest

import "testing"

// TestNoRealSleep finds tests that wait for a fixed time, which is too short on a busy machine.
func TestNoRealSleep(t *testing.T) {
	for _, s := range tree(t) {
		sleeps := len(uses(s.file, []string{"time.Sleep"})) > 0
		if s.test && sleeps && len(uses(s.file, []string{"testkit.Bubble", "synctest.Test", "synctest.Wait"})) == 0 {
			t.Errorf("%s: it sleeps on the real clock: use testkit.Bubble, or wait with testkit.Eventually", s.path)
		}
	}
}
