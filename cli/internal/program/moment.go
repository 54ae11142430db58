package program

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/perpartition"
)

// Moment reads a time as people write it: in RFC 3339, as a date with or without a time of day, in
// seconds since 1970, or as an age before now, such as 90m or -1h. Dates without a zone are in now's.
func Moment(s string, now time.Time) (time.Time, error) {
	if t, err := time.Parse(time.RFC3339Nano, s); err == nil {
		return t, nil
	}
	if age, err := time.ParseDuration(s); err == nil {
		return now.Add(-age.Abs()), nil
	}
	if seconds, err := strconv.ParseInt(s, 10, 64); err == nil && seconds >= earliestSecond {
		return time.Unix(seconds, 0).In(now.Location()), nil
	}
	for _, layout := range []string{time.DateTime, "2006-01-02 15:04", "2006-01-02T15:04:05", "2006-01-02T15:04", time.DateOnly} {
		if t, err := time.ParseInLocation(layout, s, now.Location()); err == nil {
			return t, nil
		}
	}
	return time.Time{}, fmt.Errorf("%q is no time: want 2026-11-22T10:00:00Z, 2026-11-22 10:00, an age as 90m, or seconds since 1970", s)
}

// earliestSecond is in 2001. A smaller number is hardly a time.
const earliestSecond = 1e9

// Place turns a time that Moment reads into RFC 3339. It leaves everything else as it is, such as a
// position. Lists have a place for each partition: "0=2-1041,1=10m".
func Place(s string, now time.Time) string {
	if s == "" {
		return s
	}
	var all []string
	for _, e := range perpartition.Split(s) {
		if t, err := Moment(e.Place, now); err == nil {
			e.Place = t.UTC().Format(time.RFC3339Nano)
		}
		all = append(all, e.String())
	}
	return strings.Join(all, ",")
}
