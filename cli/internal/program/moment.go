package program

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/duration"
	"github.com/zankv/zankv/cdc/base/perpartition"
	"github.com/zankv/zankv/cdc/event"
)

// ErrNoTime means that a text doesn't look like a time. The caller may read it as something else, such as a
// position. All other errors of Moment and Start are final.
var ErrNoTime = errors.New(
	"no time: want 2026-11-22T10:00:00Z, 2026-11-22 10:00, an age as 90m, or seconds since 1970")

// Moment reads a time as people write it: in RFC 3339, as a date with or without a time of day, in
// seconds since 1970, or as an age before now, such as 90m, 7d or -1h. Dates without a zone are in now's.
// It refuses a text that has two likely meanings.
func Moment(s string, now time.Time) (time.Time, error) {
	t, err := parseMoment(strings.TrimSpace(s), now)
	if err == nil && !time.Unix(0, t.UnixNano()).Equal(t) {
		err = errors.New("out of range: want a year from 1678 to 2261")
	}
	if err != nil {
		return time.Time{}, fmt.Errorf("%.80q is %w", s, err)
	}
	return t, nil
}

// clockSkew is how far a time from a node's clock may be ahead of this machine's.
const clockSkew = 5 * time.Second

// Start is Moment for the beginning of a range. It refuses the future: a feed would start at once, and a
// comparison would compare nothing.
func Start(s string, now time.Time) (time.Time, error) {
	t, err := Moment(s, now)
	if err == nil && t.Sub(now) > clockSkew {
		return time.Time{}, fmt.Errorf("%q is in the future: want a start before %s", s, now.Format(time.RFC3339))
	}
	return t, err
}

func parseMoment(s string, now time.Time) (time.Time, error) {
	if n, err := strconv.ParseInt(s, 10, 64); err == nil {
		return unixSeconds(n, now)
	}
	if age, err := duration.Parse(s); err == nil {
		if s[0] == '+' {
			return time.Time{}, fmt.Errorf("ambiguous: write %s for that long ago, or %s for the future",
				s[1:], now.Add(age).Format(time.RFC3339))
		}
		return now.Add(-age.Abs()), nil
	}
	for _, clock := range []string{"T15:04:05", " 15:04:05", "T15:04", " 15:04", ""} {
		if wall, err := time.Parse(time.DateOnly+clock, s); err == nil {
			return inZone(wall, now.Location())
		}
		zones := []string{" UTC", "Z07:00", " Z07:00", "Z0700", " Z0700"}
		if clock == "" {
			zones = zones[:1] // in 2026-11-22-10:00, the end is hardly a zone
		}
		for _, zone := range zones {
			if t, err := time.Parse(time.DateOnly+clock+zone, s); err == nil {
				return t, nil
			}
		}
	}
	return time.Time{}, ErrNoTime
}

// unixSeconds accepts ten digits. Other numbers may be indexes, milliseconds, or dates without punctuation.
func unixSeconds(n int64, now time.Time) (time.Time, error) {
	t := time.Unix(n, 0).In(now.Location())
	date, err := time.Parse("2006010215", strconv.FormatInt(n, 10))
	if n < 1e9 || n >= 1e10 || err == nil && date.Sub(now).Abs() < t.Sub(now).Abs() && t.After(now.AddDate(1, 0, 0)) {
		return time.Time{}, errors.New("ambiguous: write a time as 2026-11-22 10:00, an age with its unit as 90m, " +
			"or the ten digits of seconds since 1970")
	}
	return t, nil
}

// inZone returns the one time at which a zone's clocks show wall, which is given as UTC.
func inZone(wall time.Time, zone *time.Location) (time.Time, error) {
	var found []time.Time
	for _, days := range []int{-1, 1} { // the offsets before and after a change of the clocks
		_, offset := wall.AddDate(0, 0, days).In(zone).Zone()
		t := wall.Add(-time.Duration(offset) * time.Second).In(zone)
		if _, actual := t.Zone(); actual == offset {
			found = append(found, t)
		}
	}
	switch {
	case len(found) == 0:
		return time.Time{}, errors.New("skipped by daylight saving time: add a zone, as in 2026-11-22T10:00:00+01:00")
	case len(found) == 2 && !found[0].Equal(found[1]):
		return time.Time{}, fmt.Errorf("ambiguous, because daylight saving time repeats it: write %s or %s",
			found[0].Format(time.RFC3339Nano), found[1].Format(time.RFC3339Nano))
	}
	return found[0], nil
}

// TimeParser is Moment or Start.
type TimeParser func(s string, now time.Time) (time.Time, error)

// Place turns an option's place into the only form that nodes and stored definitions have. See Times and
// WholeEvents.
func Place(s string, now time.Time, parse TimeParser) (string, error) {
	return Times(WholeEvents(s), now, parse)
}

// WholeEvents replaces each position of a change, as 2-1041.3, by that of its event. A range that begins or
// ends at a change includes the whole event.
func WholeEvents(s string) string {
	var all []string
	for _, e := range perpartition.Split(s) {
		e.Place, _ = event.CutChangeNumber(e.Place)
		all = append(all, e.String())
	}
	return strings.Join(all, ",")
}

// Times turns a time into RFC 3339. It leaves everything else as it is, such as a position. Lists have a
// place for each partition: "0=2-1041,1=10m".
func Times(s string, now time.Time, parse TimeParser) (string, error) {
	var all []string
	for _, e := range perpartition.Split(s) {
		switch t, err := parse(e.Place, now); {
		case err == nil:
			e.Place = t.UTC().Format(time.RFC3339Nano)
		case !errors.Is(err, ErrNoTime):
			return "", err
		}
		all = append(all, e.String())
	}
	return strings.Join(all, ","), nil
}
