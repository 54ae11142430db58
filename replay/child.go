package replay

import (
	"context"
	"slices"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/client"
)

// openChild creates the database in the target that a child changefeed writes to. It does nothing
// for other changefeeds. It looks first, because a target of an earlier release can't create a
// database, but may have it.
func (s *Sink) openChild(ctx context.Context, spec *changefeed.Spec, told func(error)) error {
	number := spec.ChildNumber()
	if number == 0 {
		return nil
	}
	home := database.Home(s.namespace, number)
	top, err := s.client.topology(ctx, home, told)
	if err != nil {
		return failure(err, "%s: no node says whether it exists", s.where())
	}
	if slices.ContainsFunc(client.Databases(top, home), func(d client.Database) bool { return d.Name == s.namespace }) {
		return nil
	}
	return s.client.OpenDatabase(ctx, home, number)
}
