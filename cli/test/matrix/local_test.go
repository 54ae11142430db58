package matrix

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/wait"
)

// The expiration policy belongs to a namespace. A source that carries the kind removedLocally has
// local_deletion, and all targets have the default. The policies differ only when a key is removed, and
// a source that replicates puts that off for minutes. So the row has its removal in the first phase.

const removedLocally = "removal by local_deletion"

// The list is created again after its removal. Under local_deletion no line says that the old one is gone.
const (
	toRemove = "RPUSH o:1 old|SET o:2 old|SADD o:3 old"
	removal  = "PEXPIRE o:1 1|PEXPIRE o:2 1|REMOVED|RPUSH o:1 new"
)

// policy returns the flags for a source of some kinds.
func policy(kinds []kind) []string {
	if slices.ContainsFunc(kinds, func(k kind) bool { return k.name == removedLocally }) {
		return []string{"--expiration-policy", "local_deletion"}
	}
	return nil
}

// removeMidway lets the paths that fold changes see a removal in the second phase, under each policy.
func (w *world) removeMidway(t *testing.T) {
	folding := slices.DeleteFunc(slices.Clone(paths), func(p path) bool {
		return p.name != "tail" && p.name != "restore to a moment"
	})
	warnedOf := kinds[slices.IndexFunc(kinds, func(k kind) bool { return k.name == libraries })]
	for _, name := range []string{"removal by expiry", removedLocally} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w.run(t, folding, []kind{{name, 0, lines(0, toRemove), lines(0, removal)}, warnedOf}, false)
		})
	}
}

// awaitRemoval is the command REMOVED. It returns when database 0 has removed its expired keys.
func awaitRemoval(ctx context.Context, address string) error {
	ctx, cancel := context.WithTimeout(ctx, testkit.Patience)
	defer cancel()
	r := reader{ctx: ctx, c: connect(address, 0)}
	for removed := false; !removed && r.err == nil; {
		r.err = wait.For(ctx, 50*time.Millisecond)
		removed = got(&r, r.c.DBSize(ctx)) == int64(len(r.strings("KEYS", "*")))
	}
	return errors.Join(r.err, r.c.Close())
}
