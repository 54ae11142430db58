//go:build !purego

package multisha

import "testing"

func TestFastest(t *testing.T) {
	for _, c := range []struct {
		kernels []kernel
		sha     bool
		want    kernel
	}{
		{nil, false, kernel{}},
		{[]kernel{avx2}, false, avx2},
		{[]kernel{avx2}, true, kernel{}},
		{[]kernel{avx2, avx512}, false, avx512},
		{[]kernel{avx2, avx512}, true, avx512BesideSHA},
	} {
		if got := fastest(c.kernels, c.sha); got != c.want {
			t.Errorf("kernels %+v, SHA instructions %v: got %+v, want %+v", c.kernels, c.sha, got, c.want)
		}
	}
}

func TestHidesSHA(t *testing.T) {
	for godebug, want := range map[string]bool{
		"":                        false,
		"cpu.avx2=off":            false,
		"cpu.sha=off":             true,
		"gctrace=1,cpu.sha=off":   true,
		"cpu.sha=off,cpu.sha=on":  false,
		"cpu.all=off,cpu.avx2=on": true,
	} {
		if got := hidesSHA(godebug); got != want {
			t.Errorf("GODEBUG=%s: got %v, want %v", godebug, got, want)
		}
	}
}
