package sinkuri

import (
	"fmt"
	"maps"
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/bytesize"
	"github.com/zankv/zankv/cdc/base/duration"
)

// Options are the options of one URI. A sink asks for every option that it knows, and then for Err,
// which reports the first wrong value and every option that nobody asked for.
type Options struct {
	// Strict makes an empty value an error where it would otherwise stand for the default.
	Strict bool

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
			o.Fail("option %.40q is given %d times: want it once", name, n)
		}
	}
	return o
}

// Fail records an error, unless there is one already.
func (o *Options) Fail(format string, args ...any) {
	if o.err == nil {
		o.err = fmt.Errorf(o.scheme+": "+format, args...)
	}
}

// Text returns an option's value, or "".
func (o *Options) Text(name string) string {
	o.known = append(o.known, name)
	return o.values.Get(name)
}

// Has reports whether the URI has an option, even an empty one. It doesn't make the option known.
func (o *Options) Has(name string) bool { return o.values.Has(name) }

// value returns an option's value, and false if the default applies.
func (o *Options) value(name string) (string, bool) {
	value := o.Text(name)
	return value, value != "" || o.Strict && o.Has(name)
}

// Family returns the options whose names begin with prefix, by the rest of their names.
func (o *Options) Family(prefix string) map[string]string {
	family := map[string]string{}
	for name := range o.values {
		if rest, ok := strings.CutPrefix(name, prefix); ok && rest != "" {
			family[rest] = o.values.Get(name)
			delete(o.values, name)
		}
	}
	o.known = append(o.known, prefix+"NAME")
	return family
}

// OneOf returns an option's value, which must be one of those given. The first one is the default.
func (o *Options) OneOf(name string, values ...string) string {
	value, given := o.value(name)
	if !given {
		return values[0]
	}
	if !slices.Contains(values, value) {
		o.Fail("option %s=%.40q: want %s", name, value, strings.Join(values, " or "))
	}
	return value
}

// Bool returns an option that is true or false, which is the default.
func (o *Options) Bool(name string) bool { return o.OneOf(name, "false", "true") == "true" }

// Int returns a number from least to most.
func (o *Options) Int(name string, byDefault, least, most int64) int64 {
	value, given := o.value(name)
	if !given {
		return byDefault
	}
	n, err := strconv.ParseInt(value, 10, 64)
	if err != nil || n < least || n > most {
		o.Fail("option %s=%.40q: want a number from %d to %d", name, value, least, most)
	}
	return n
}

// Bytes returns a size such as 1048576 or 1MiB. least is 0 or more.
func (o *Options) Bytes(name string, byDefault, least, most int64) int64 {
	value, given := o.value(name)
	if !given {
		return byDefault
	}
	n, err := bytesize.Parse(value)
	if err != nil || n > most || n < least {
		o.Fail("option %s=%.40q: want a number of bytes from %d to %d, as 4096, 4KiB or 64MiB", name, value, least, most)
	}
	return n
}

// Forever is the bound of a Duration that has none.
const Forever time.Duration = math.MaxInt64

// Duration returns a time such as 5s.
func (o *Options) Duration(name string, byDefault, least, most time.Duration) time.Duration {
	value, given := o.value(name)
	if !given {
		return byDefault
	}
	d, err := duration.Parse(value)
	switch {
	case err == nil && least <= d && d <= most:
	case most == Forever:
		o.Fail("option %s=%.40q: want a duration of at least %s", name, value, least)
	default:
		o.Fail("option %s=%.40q: want a time from %s to %s", name, value, least, most)
	}
	return d
}

// Err returns what is wrong with the options, or nil. Every known option must have been asked for.
func (o *Options) Err() error {
	for _, name := range slices.Sorted(maps.Keys(o.values)) {
		if !slices.Contains(o.known, name) {
			o.Fail("unknown option %.40q: want one of %s", name, strings.Join(o.known, ", "))
		}
	}
	return o.err
}
