// Package duration parses the durations that people type.
package duration

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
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

// Count reads a setting that is stored as a number of units, such as seconds. It takes that number, or a
// duration of whole units.
func Count(s string, unit time.Duration) (int64, error) {
	if n, err := strconv.ParseInt(s, 10, 64); err == nil {
		return n, nil
	}
	d, err := Parse(s)
	if err == nil && d%unit != 0 {
		return 0, fmt.Errorf("%.40q: want a multiple of %s", s, unit)
	}
	return int64(d / unit), err
}
