package enginetest

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/zankv/zankv/cluster/engine"
)

// RunCacher checks an engine.Cacher. open returns the same database each time, with empty caches that can hold
// a megabyte.
func RunCacher(t *testing.T, open func() engine.Engine) {
	const rows = 2000
	value := bytes.Repeat([]byte("v"), 200)
	var keys []string
	var b engine.Batch
	for i := range rows {
		keys = append(keys, fmt.Sprintf("%05d", i))
		b.Put([]byte(keys[i]), value)
	}
	e := open()
	if err := errors.Join(e.Write(&b), e.Flush(), e.Close()); err != nil {
		t.Fatal(err)
	}
	backward := slices.Clone(keys)
	slices.Reverse(backward)
	for name, one := range map[string]struct {
		read func(engine.Reader) ([]string, error)
		want []string
	}{
		"get": {func(r engine.Reader) ([]string, error) {
			got, _, err := r.Get(nil, []byte(keys[700]))
			return []string{string(got)}, err
		}, []string{string(value)}},
		"forward":  {walker(engine.Iterator.First, engine.Iterator.Next), keys},
		"backward": {walker(engine.Iterator.Last, engine.Iterator.Prev), backward},
		"seek and skip": {walker(func(it engine.Iterator) bool { return it.SeekGE([]byte(keys[500])) }, skipper(700)),
			[]string{keys[500], keys[1200], keys[1900]}},
		"both backward": {walker(func(it engine.Iterator) bool { return it.SeekLT([]byte(keys[901])) }, skipper(-700)),
			[]string{keys[900], keys[200]}},
	} {
		for way, read := range map[string]func(engine.Engine) ([]string, error){
			"in place":        func(e engine.Engine) ([]string, error) { return one.read(e) },
			"from the caches": func(e engine.Engine) ([]string, error) { return loading(e.(engine.Cacher), one.read) },
		} {
			e := open()
			got, err := read(e)
			if err := errors.Join(err, e.Close()); err != nil || !slices.Equal(got, one.want) {
				t.Errorf("%s, %s: %d of %d results, or wrong ones: %v", name, way, len(got), len(one.want), err)
			}
		}
	}
}

// loading repeats a read until it doesn't miss. It must miss at first, and end after a few loads.
func loading(e engine.Cacher, read func(engine.Reader) ([]string, error)) ([]string, error) {
	for loads := range 10 {
		got, err := read(e.Cached())
		m, missed := errors.AsType[*engine.Miss](err)
		if !missed && loads == 0 {
			return nil, errors.Join(errors.New("empty caches didn't miss"), err)
		} else if !missed {
			return got, err
		}
		if _, _, err := e.Load(m); err != nil {
			return nil, err
		}
	}
	return nil, errors.New("it still misses")
}

func skipper(n int64) func(engine.Iterator) bool {
	return func(it engine.Iterator) bool { return it.Skip(n, nil) == max(n, -n) && it.Valid() }
}

// walker returns a read of the keys that some moves reach.
func walker(first, next func(engine.Iterator) bool) func(engine.Reader) ([]string, error) {
	return func(r engine.Reader) (keys []string, err error) {
		it, err := r.NewIterator(nil, nil)
		if err != nil {
			return nil, err
		}
		defer it.Close()
		for ok := first(it); ok; ok = next(it) {
			keys = append(keys, string(it.Key()))
		}
		return keys, it.Err()
	}
}
