package client

import (
	"slices"
	"testing"
)

func TestAddresses(t *testing.T) {
	if got := Addresses(" a:1, ,b,::1,[::1],[::1]:2,"); !slices.Equal(got, []string{"a:1", "b:12382", "[::1]:12382", "[::1]:12382", "[::1]:2"}) {
		t.Errorf("%q", got)
	}
}
