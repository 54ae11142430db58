package sinkuri

import (
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Options are the options of one URI. A sink asks for every option that it knows, and then for Err,
// which reports the first wrong value and every option that nobody asked for.
type Options struct {
	scheme string
	values url.Values
	known  []string
	err    error
}

// NewOptions returns the options of a URI of the given scheme.
func NewOptions(scheme string, values url.Values) *Options {
	o := &Options{scheme: scheme, values: values}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if n := len(values[name]); n != 1 {
			o.fail("option %.40q is given %d times: want it once", name, n)
		}
	}
	return o
}

func (o *Options) fail(format string, args ...any) {
	if o.err == nil {
		o.err = fmt.Errorf(o.scheme+": "+format, args...)
	}
}

// Text returns an option's value, or "".
func (o *Options) Text(name string) string {
	o.known = append(o.known, name)
	return o.values.Get(name)
}

// OneOf returns an option's value, which must be one of those given. The first one is the default.
func (o *Options) OneOf(name string, values ...string) string {
	value := o.Text(name)
	if value == "" {
		return values[0]
	}
	if !slices.Contains(values, value) {
		o.fail("option %s=%.40q: want %s", name, value, strings.Join(values, " or "))
	}
	return value
}

// Bool returns an option that is true or false, which is the default.
func (o *Options) Bool(name string) bool { return o.OneOf(name, "false", "true") == "true" }

// Int returns a number from least to most.
func (o *Options) Int(name string, byDefault, least, most int64) int64 {
	value := o.Text(name)
	if value == "" {
		return byDefault
	}
	n, err := strconv.ParseInt(value, 10, 64)
	if err != nil || n < least || n > most {
		o.fail("option %s=%.40q: want a number from %d to %d", name, value, least, most)
	}
	return n
}

// Duration returns a time such as 5s.
func (o *Options) Duration(name string, byDefault, least, most time.Duration) time.Duration {
	value := o.Text(name)
	if value == "" {
		return byDefault
	}
	d, err := time.ParseDuration(value)
	if err != nil || d < least || d > most {
		o.fail("option %s=%.40q: want a time from %s to %s", name, value, least, most)
	}
	return d
}

// Err returns what is wrong with the options, or nil. Every known option must have been asked for.
func (o *Options) Err() error {
	for _, name := range slices.Sorted(maps.Keys(o.values)) {
		if !slices.Contains(o.known, name) {
			o.fail("unknown option %.40q: want one of %s", name, strings.Join(o.known, ", "))
		}
	}
	return o.err
}
