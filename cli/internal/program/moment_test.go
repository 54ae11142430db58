package program

import (
	"testing"
	"time"
)

func TestPlace(t *testing.T) {
	now := time.Date(2026, 11, 22, 12, 0, 0, 0, time.FixedZone("", 2*3600))
	for s, want := range map[string]string{
		"":                        "",
		"earliest":                "earliest",
		"2-1041":                  "2-1041",
		"2-1041@9f2c51d0a7b3e644": "2-1041@9f2c51d0a7b3e644",
		"10m":                     "2026-11-22T09:50:00Z",
		"-1h":                     "2026-11-22T09:00:00Z",
		"1795341600":              "2026-11-22T10:00:00Z",
		"2026-11-22":              "2026-11-21T22:00:00Z",
		"2026-11-22 11:30":        "2026-11-22T09:30:00Z",
		"2026-11-22T11:30:01":     "2026-11-22T09:30:01Z",
		"2026-11-22T10:00:00Z":    "2026-11-22T10:00:00Z",
		"0=2-1041, 1=10m":         "0=2-1041,1=2026-11-22T09:50:00Z",
		"7":                       "7",
		"tomorrow":                "tomorrow",
	} {
		if got := Place(s, now); got != want {
			t.Errorf("%q: %q, want %q", s, got, want)
		}
	}
}
