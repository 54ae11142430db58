package admin

import (
	"context"
	"fmt"
	"time"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/changefeed"
)

const (
	// masksWithin bounds the trial of all masks of a definition.
	masksWithin = 3 * time.Second
	// trialBytes bounds the part of a collection that is read for it.
	trialBytes = 1 << 20
)

// tryMasks returns a warning for each mask that isn't seen to match an existing key. That is no reason to refuse
// the definition, because such keys may come later.
func tryMasks(ctx context.Context, o *Options, spec *changefeed.Spec) (warnings []string) {
	if o.TryMask == nil {
		return nil
	}
	deadline := time.Now().Add(masksWithin)
	for i, mask := range spec.Masks {
		share, cancel := context.WithTimeout(ctx, time.Until(deadline)/time.Duration(len(spec.Masks)-i))
		found, err := findMatch(share, o, spec, mask)
		keys := "no existing key"
		if err != nil && share.Err() != nil {
			keys = "none of the keys that could be read in time"
		} else if err != nil {
			keys = fmt.Sprintf("none of the keys that could be read (%v)", err)
		}
		if cancel(); found {
			continue
		}
		key, field, _ := mask.Cut()
		warnings = append(warnings, fmt.Sprintf("mask %s matches %s, so values may leave in clear. It names the "+
			`field '%s' of the keys '%s'. For a table, write TABLE:*:FIELD; for a colon in a field, write \:`,
			mask.Path, keys, field, key))
	}
	return warnings
}

// findMatch reads a changefeed's keys until a mask hides something.
func findMatch(ctx context.Context, o *Options, spec *changefeed.Spec, mask changefeed.Mask) (bool, error) {
	numbers := []int{0}
	if spec.AllDatabases {
		numbers = append(numbers, o.Databases(spec.Namespace)...)
	}
	for _, number := range numbers {
		namespace := database.Name(spec.Namespace, number)
		partitions, _ := o.Partitions(namespace)
		for n := range partitions {
			found, err := o.TryMask(ctx, spec.Filter, mask, func(prefix string) (changefeed.Rows, error) {
				want := changefeed.Want{MostBytes: trialBytes}
				return changefeed.OpenPrefix(ctx, o.Source, namespace, n, prefix, want)
			})
			if found || err != nil {
				return found, err
			}
		}
	}
	return false, nil
}
