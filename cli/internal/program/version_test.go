package program

import "testing"

func TestVersion(t *testing.T) {
	if got := Version("1.2"); got != "1.2" {
		t.Errorf("%q, want the build's 1.2", got)
	}
	if got := Version(""); got != "dev" { // a test has no module version
		t.Errorf("%q, want dev", got)
	}
}
