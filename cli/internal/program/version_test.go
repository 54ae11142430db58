package program

import (
	"regexp"
	"testing"
)

func TestVersion(t *testing.T) {
	number := Version()
	if !regexp.MustCompile(`^\d+\.\d+\.\d+$`).MatchString(number) {
		t.Errorf("VERSION has %q, want three numbers", number)
	}
	commit = "3c7a5062"
	defer func() { commit = "" }()
	if got, want := Version(), number+"+3c7a5062"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
