package tail

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/perpartition"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
)

// Numbers are the partitions named on the command line. The zero Numbers means all of them.
type Numbers []uint32

// ParseNumbers parses "all", or a list of different numbers such as "0,2,5".
func ParseNumbers(s string) (Numbers, error) {
	if s == "all" {
		return nil, nil
	}
	var all Numbers
	for text := range strings.SplitSeq(s, ",") {
		n, err := parseNumber(text)
		if err != nil {
			return nil, err
		}
		if slices.Contains(all, n) {
			return nil, fmt.Errorf("partition %d is named twice", n)
		}
		all = append(all, n)
	}
	return all, nil
}

func parseNumber(s string) (uint32, error) {
	n, err := strconv.ParseUint(strings.TrimSpace(s), 10, 32)
	if errors.Is(err, strconv.ErrRange) {
		return 0, fmt.Errorf("partition %s doesn't exist", strings.TrimSpace(s))
	}
	if err != nil {
		return 0, fmt.Errorf("%q is no partition: want a number from 0, a list as 0,2,5, or all", s)
	}
	return uint32(n), nil
}

// Places has the place where each partition begins or ends: a position, a time, or a word such as
// earliest.
type Places struct {
	all  string
	each map[uint32]string
}

// ParsePlaces parses one place for all partitions, or a list such as "0=2-1041,1=2-99". check
// returns an error for an invalid place.
func ParsePlaces(s string, check func(string) error) (Places, error) {
	if !perpartition.IsList(s) {
		return Places{all: s}, check(s)
	}
	each, err := perpartition.Parse(s)
	for _, n := range slices.Sorted(maps.Keys(each)) {
		err = cmp.Or(err, check(each[n]))
	}
	return Places{each: each}, err
}

// of returns a partition's place, or "" if it has none.
func (p Places) of(n uint32) string {
	if p.each != nil {
		return p.each[n]
	}
	return p.all
}

// Fit returns an error if the places don't suit these partitions. A position is valid for one
// partition only.
func (p Places) Fit(numbers Numbers) error {
	if _, _, err := event.ParsePositionOf(p.all); err == nil && len(numbers) != 1 {
		return fmt.Errorf("position %s belongs to one partition: give one for each, as 0=%s,1=%s, or a time",
			p.all, p.all, p.all)
	}
	for n := range p.each {
		if len(numbers) > 0 && !slices.Contains(numbers, n) {
			return fmt.Errorf("partition %d isn't among those that --partition names", n)
		}
	}
	return nil
}

// CheckFrom returns an error if s isn't a place to begin.
func CheckFrom(s string) error {
	_, err := feed.ParseFrom(strings.TrimSpace(s))
	return err
}

// CheckUntil returns an error if s isn't a place to end. "" means no end.
func CheckUntil(s string) error {
	_, err := parseUntil(strings.TrimSpace(s))
	return err
}

func parseUntil(s string) (Until, error) {
	if s == "" {
		return Until{}, nil
	}
	if p, history, err := event.ParsePositionOf(s); err == nil && p.Index > 0 {
		return Until{Position: p, History: history}, nil
	}
	if t, err := time.Parse(time.RFC3339Nano, s); err == nil && t.UnixNano() > 0 {
		return Until{Time: t.UnixNano()}, nil
	}
	return Until{}, fmt.Errorf("invalid end %q: want a position as 2-1041, or a time as 2026-11-21T10:00:00Z", s)
}

// Fits returns an error if the places don't suit the partitions that were named.
func Fits(numbers Numbers, from, until Places) error {
	if err := from.Fit(numbers); err != nil {
		return fmt.Errorf("--from: %w", err)
	}
	if err := until.Fit(numbers); err != nil {
		return fmt.Errorf("--until: %w", err)
	}
	return nil
}

// Place returns the partitions with their places. If a list doesn't name a partition, it begins
// with the oldest event left and has no end. The places were checked when they were parsed.
func Place(numbers Numbers, from, until Places) ([]Partition, error) {
	var all []Partition
	for _, n := range numbers {
		p := Partition{Number: n}
		var err error
		if s := from.of(n); s != "" {
			if p.From, err = feed.ParseFrom(s); err != nil {
				return nil, err
			}
		}
		if p.Until, err = parseUntil(until.of(n)); err != nil {
			return nil, err
		}
		all = append(all, p)
	}
	return all, nil
}
