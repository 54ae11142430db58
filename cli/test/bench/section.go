package bench

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Samples are the numbers of one measurement in one round, by name. Names have the form
// "system.what.unit" and are unique over all sections.
type Samples map[string]float64

// addBelow adds other samples, with a prefix and a dot before their names.
func (s Samples) addBelow(prefix string, other Samples) {
	for name, value := range other {
		s[prefix+"."+name] = value
	}
}

// Measurement takes one sample, or a few that belong together. It runs for some seconds at most.
type Measurement struct {
	Name string
	// Turn orders a round over all sections. Measurements to be compared have the same turn, so
	// that they follow each other.
	Turn int
	Run  func(ctx context.Context) (Samples, error)
	// Longer is added to the time limit of a measurement that takes minutes.
	Longer time.Duration
}

// System is a measured system. It is started once, before the first round, and stopped after the
// last.
type System interface {
	Name() string
	// Check returns an error if something is missing. It is called before any system is started.
	Check() error
	// Version returns the system's version, for the head of the table.
	Version(ctx context.Context) (string, error)
	// Start starts the system, and returns when it serves. Stop stops the started processes even if
	// Start fails.
	Start(ctx context.Context) error
	Stop()
}

// Section is a part of the benchmark. It can run alone, with only the sections that it needs.
type Section struct {
	Name  string
	About string
	// Needs are the sections with whose samples the rows compare.
	Needs   []string
	Systems []System
	// Prepare, if it isn't nil, writes the data for the measurements. It is called once, when all
	// systems serve.
	Prepare      func(ctx context.Context) error
	Measurements []Measurement
	Rows         []Row
}

// addOnce adds the measurements that the section lacks.
func (s *Section) addOnce(measurements ...Measurement) {
	for _, m := range measurements {
		if !slices.ContainsFunc(s.Measurements, func(have Measurement) bool { return have.Name == m.Name }) {
			s.Measurements = append(s.Measurements, m)
		}
	}
}

// with returns a section that has a name, filled with the content of some parts.
func (s *Section) with(parts ...Section) Section {
	all := *s
	for _, part := range parts {
		all.Systems, all.Rows = append(all.Systems, part.Systems...), append(all.Rows, part.Rows...)
		all.addOnce(part.Measurements...)
	}
	all.Prepare = func(ctx context.Context) error {
		for _, part := range parts {
			if err := part.Prepare(ctx); err != nil {
				return err
			}
		}
		return nil
	}
	return all
}

// choose returns the named sections and those that they need, in the order of all. Without names it
// returns all.
func choose(all []Section, names []string) ([]Section, error) {
	wanted := map[string]bool{}
	var add func(name string) error
	add = func(name string) error {
		i := slices.IndexFunc(all, func(s Section) bool { return s.Name == name })
		if i < 0 {
			return fmt.Errorf("no section %q: there are %s", name, strings.Join(sectionNames(all), ", "))
		}
		if wanted[name] {
			return nil
		}
		wanted[name] = true
		for _, n := range all[i].Needs {
			if err := add(n); err != nil {
				return fmt.Errorf("section %s: %w", name, err)
			}
		}
		return nil
	}
	if len(names) == 0 {
		return all, nil
	}
	for _, name := range names {
		if err := add(name); err != nil {
			return nil, err
		}
	}
	return slices.DeleteFunc(slices.Clone(all), func(s Section) bool { return !wanted[s.Name] }), nil
}

func sectionNames(all []Section) []string {
	names := make([]string, len(all))
	for i, s := range all {
		names[i] = s.Name
	}
	return names
}
