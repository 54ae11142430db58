// Package duration parses the durations that people type.
package duration

import (
	"fmt"
	"math"
	"regexp"
	"time"
)

// withDays splits a duration into its sign, its days and the smaller units.
var withDays = regexp.MustCompile(`^([-+]?)([0-9.]+)d([0-9.].*[a-z])?$`)

// Parse reads the syntax of time.ParseDuration, which may begin with days of 24 hours: 90s, 1.5h, 7d,
// 1d12h.
func Parse(s string) (time.Duration, error) {
	d, ok := parse(s)
	if !ok {
		return 0, fmt.Errorf("%.40q: want a duration with a unit, as 90s, 15m, 36h or 7d", s)
	}
	return d, nil
}

func parse(s string) (time.Duration, bool) {
	parts := withDays.FindStringSubmatch(s)
	if parts == nil {
		d, err := time.ParseDuration(s)
		return d, err == nil
	}
	asHours, err := time.ParseDuration(parts[2] + "h")
	if err != nil {
		return 0, false
	}
	rest, err := time.ParseDuration("0s" + parts[3])
	if err != nil || asHours > (math.MaxInt64-rest)/24 {
		return 0, false
	}
	if parts[1] == "-" {
		return -24*asHours - rest, true
	}
	return 24*asHours + rest, true
}
