package store

import (
	"strings"
	"testing"

	"github.com/zankv/zankv/cluster/store/rowcache"
)

// TestWarm: a row, or its absence, gets into the cache, but not over that of a later commit.
func TestWarm(t *testing.T) {
	e := &afterGet{Engine: memEngine(t)}
	s := openStore(t, e, NewCache(1, 0))
	w, a := newWorld(), s.NewApply()
	set := func(key, value string) {
		w.begin()
		w.set(key, value, 0)
		gather(t, a, w.end())
		must(t, a.Commit())
	}
	set("old", "first")
	set("large", strings.Repeat("x", rowcache.MaxEntry))
	if s.Lacks([]byte("old")) {
		t.Error("a store that doesn't cache wants a row")
	}
	for _, key := range []string{"old", "new"} {
		s.SetCaching(true) // empty
		s.TakeMissed()
		lacked := s.Lacks([]byte(key))
		if _, worth := s.Warm(nil, []byte(key)); !lacked || !worth || s.Lacks([]byte(key)) {
			t.Errorf("%s: lacked %t, worth %t, lacks %t", key, lacked, worth, s.Lacks([]byte(key)))
		}
		if got := s.TakeMissed(); got != (key == "old") || s.TakeMissed() {
			t.Errorf("%s: missed is %t, or stays", key, got)
		}
		e.then = func() { t.Errorf("%s: the read after Warm asked the engine", key) }
		if _, _, ok, err := s.Meta(nil, []byte(key)); ok != (key == "old") || err != nil {
			t.Errorf("%s: found %t, %v", key, ok, err)
		}

		s.SetCaching(true)
		e.then = func() { set(key, "second") }
		s.Warm(nil, []byte(key))
		sameAsModel(t, s, w, nil, key)
	}
	s.TakeMissed()
	sameAsModel(t, s, w, nil, "large")
	if _, worth := s.Warm(nil, []byte("large")); worth || s.TakeMissed() {
		t.Error("a row that is too large for the cache is worth loading")
	}
}
