package message

import (
	"context"
	"io"
	"strings"

	"github.com/zankv/zankv/cdc/changefeed"
)

// TryMask reports whether a valid mask hides anything in a partition's keys that pass a filter.
func TryMask(ctx context.Context, f changefeed.Filter, m changefeed.Mask, open changefeed.PrefixOpener) (bool, error) {
	matcher, err := Compile(f, "")
	if err != nil {
		return false, err
	}
	rule := newMaskRule(m)
	for _, prefix := range matcher.narrow(literalPrefix(string(rule.key))) {
		rows, err := open(prefix)
		if err != nil {
			return false, err
		}
		err = rule.readUntilMatch(ctx, rows, matcher)
		if rows.Close(); err != io.EOF {
			return err == nil, err
		}
	}
	return false, nil
}

// narrow returns the prefixes of the keys that have a prefix and lie in one of the filter's tables.
func (f *Matcher) narrow(prefix string) (all []string) {
	if f.table([]byte(prefix)) {
		return []string{prefix}
	}
	for table := range f.tables {
		if strings.HasPrefix(table, prefix) {
			all = append(all, table+":")
		}
	}
	return all
}

// readUntilMatch returns io.EOF if the rule matches no row that passes the filter.
func (r *maskRule) readUntilMatch(ctx context.Context, rows changefeed.Rows, filter *Matcher) error {
	alone := masks{rules: []maskRule{*r}}
	for r.matches.Load() == 0 {
		ev, _, err := rows.Next(ctx)
		if err != nil {
			return err
		}
		for i := range ev.Mutations {
			if m := &ev.Mutations[i]; filter.selects(m.Key) {
				alone.hide(m)
			}
		}
	}
	return nil
}
