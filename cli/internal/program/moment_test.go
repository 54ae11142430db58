package program

import (
	"strings"
	"testing"
	"time"
	_ "time/tzdata"
)

func TestPlace(t *testing.T) {
	now := time.Date(2026, 11, 22, 12, 0, 0, 0, time.FixedZone("", 2*3600))
	for s, want := range map[string]string{
		"":                        "",
		"earliest":                "earliest",
		"2-1041":                  "2-1041",
		"2-1041@9f2c51d0a7b3e644": "2-1041@9f2c51d0a7b3e644",
		"2-1041.0":                "2-1041",
		"2-1041.":                 "2-1041.",
		"2-4.1@9f2c51d0a7b3e644":  "2-4@9f2c51d0a7b3e644",
		"0=2-4.12,db1/0=2-7.0":    "0=2-4,db1/0=2-7",
		"10m":                     "2026-11-22T09:50:00Z",
		"-1h":                     "2026-11-22T09:00:00Z",
		"1795341600":              "2026-11-22T10:00:00Z",
		"2026-11-22":              "2026-11-21T22:00:00Z",
		"2026-11-22 11:30":        "2026-11-22T09:30:00Z",
		"2026-11-22T11:30:01":     "2026-11-22T09:30:01Z",
		"2026-11-22T10:00:00Z":    "2026-11-22T10:00:00Z",
		"0=2-1041, 1=10m":         "0=2-1041,1=2026-11-22T09:50:00Z",
		"1d":                      "2026-11-21T10:00:00Z",
		"2026-11-22 UTC":          "2026-11-22T00:00:00Z",
		"2026-11-22 11:30 +0800":  "2026-11-22T03:30:00Z",
		"2026-11-22 09:30:00.5Z":  "2026-11-22T09:30:00.5Z",
		"tomorrow":                "tomorrow",
	} {
		if got, err := Place(s, now, Start); err != nil || got != want {
			t.Errorf("%q: %q and %v, want %q", s, got, err, want)
		}
	}
}

func TestAmbiguousTimesAreRefused(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	now := time.Date(2026, 11, 22, 12, 0, 0, 0, berlin)
	for s, want := range map[string]string{
		"0": "ambiguous", "1=0": "ambiguous", "1795341600000": "ambiguous", "20261122": "ambiguous",
		"2026112210": "ambiguous", "20261122100000": "ambiguous", "+1h": "2026-11-22T13:00:00+01:00",
		"2026-10-25 02:30": "2026-10-25T02:30:00+02:00 or 2026-10-25T02:30:00+01:00",
		"2026-03-29 02:30": "skipped", "9999-12-31": "out of range", "2026-11-22 12:01": "in the future",
	} {
		if got, err := Place(s, now, Start); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %q and %v, want an error with %q", s, got, err, want)
		}
	}
	for _, s := range []string{"2026-10-25 01:59", "2026-10-25 03:00", "2026-03-29 03:00", "2027-01-01 00:00"} {
		if got, err := Moment(s, now); err != nil || got.Format("2006-01-02 15:04") != s {
			t.Errorf("%q: got %s and %v", s, got, err)
		}
	}
}
