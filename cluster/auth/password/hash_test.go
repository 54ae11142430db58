package password

import (
	"crypto/sha256"
	"strconv"
	"strings"
	"testing"
)

func TestHash(t *testing.T) {
	stored := Hash("sésame")
	if !IsHash(stored) || strings.Contains(stored, "sésame") || stored == Hash("sésame") {
		t.Fatalf("got %q, want a hash with a salt of its own", stored)
	}
	for _, c := range []struct {
		stored, given string
		want          bool
	}{
		{stored, stored, false}, {stored, "sésame", true}, {stored, "sésame", true}, {stored, "", false},
		{"clear", "clear", true}, {"clear", "clean", false}, {"", "", false},
		{prefix + "1$no$hash", prefix + "1$no$hash", true},
		// Python's hashlib.pbkdf2_hmac made this one. Stored hashes have to match for ever.
		{"$zankv-pbkdf2-sha256$1000$MDEyMzQ1Njc4OWFiY2RlZg$AsNNPQayN+e7BZ1NmQlt61Fn2xYp+B8T/xVGQtsHRrw", "secret", true},
	} {
		if got := Matches(c.stored, []byte(c.given)); got != c.want {
			t.Errorf("%q against %q: got %v", c.given, c.stored, got)
		}
	}
}

func TestGuessesDontPushOutTheRightPassword(t *testing.T) {
	var v verdicts
	right := sha256.Sum256([]byte("right"))
	h := hash{rounds: 1, salt: make([]byte, saltBytes)}
	h.key = h.derive(right)
	v.learn("used", h, right)
	for i := range 2 * maxKnown {
		guess := sha256.Sum256([]byte(strconv.Itoa(i)))
		v.learn("unused", h, guess)
		if _, ok := v.verdict("unused", guess); !ok {
			t.Fatal("the same wrong password needs the slow hash again")
		}
		if matches, ok := v.verdict("used", guess); matches || !ok {
			t.Fatal("a guess needs the slow hash, although the right password is known")
		}
	}
	if matches, _ := v.verdict("used", right); !matches || len(v.mu.wrong) > maxKnown {
		t.Errorf("the right password matches: %v; %d wrong ones are kept", matches, len(v.mu.wrong))
	}
}
