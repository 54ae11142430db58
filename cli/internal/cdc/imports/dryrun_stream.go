package imports

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/cli/internal/cdc/imports/source"
	"github.com/zankv/zankv/cli/internal/cdc/imports/spool"
	"github.com/zankv/zankv/cli/internal/term"
	"github.com/zankv/zankv/cluster/command"
)

// watch checks the writes of the stream behind a dump. large are the dump's large keys.
func (d *dryRun) watch(ctx context.Context, link *source.Link, sp *spool.Spool, large map[keyID]bool) error {
	in := sp.Read(ctx, link.Offset)
	defer in.Close()
	in.BeforeWait = func() error { return io.EOF }
	stream, seen, count := readTransactions(in, progress{Offset: link.Offset}), map[string]bool{}, 0
	once := func(name []byte, w Weight, text string) {
		if id := string(w) + strings.ToUpper(string(name)); !seen[id] {
			seen[id] = true
			d.add(w, "%s", text)
		}
	}
	for {
		writes, err := stream.next()
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			d.add(Note, "%s sent %s in %s", link.Address, term.Count(count, "write"), d.Watch)
			return nil
		} else if err != nil {
			return d.unlessRefused(err)
		}
		for i := range writes {
			w := &writes[i]
			if count++; is(w.args[0], "flushall") || is(w.args[0], "flushdb") {
				continue
			}
			spec, args, problem := resolve(d.target.cut, w)
			if problem != "" {
				once(args[0], Stops, command.CantReplay(args, problem))
				continue
			}
			if option := missingOption(args); option != "" {
				once(args[0], Check, command.CantReplay(args, "ZanKV lacks its option "+option))
			}
			for _, at := range spec.KeyPositions(nil, args) {
				if id := (keyID{w.database, string(args[at])}); large[id] {
					delete(large, id)
					d.add(Note, "the large key %.200q is busy: a cutover may have to trust positions for it", id.key)
				}
			}
		}
	}
}

// missingOption returns an argument that names an option which ZanKV lacks, or "". It may be a value, too.
func missingOption(args [][]byte) string {
	for _, option := range command.MissingOptions(string(args[0])) {
		if slices.ContainsFunc(args[min(2, len(args)):], func(arg []byte) bool { return is(arg, option) }) {
			return option
		}
	}
	return ""
}

// receiveFor spools the stream for some time.
func receiveFor(link *source.Link, sp *spool.Spool, d time.Duration) error {
	if err := sp.Begin(spool.Head{Copy: 1, ID: link.ID, Base: link.Offset}); err != nil || d == 0 {
		return err
	}
	timer := time.AfterFunc(d, link.Close)
	if err := link.ReceiveStream(sp.Append); timer.Stop() {
		return err
	}
	return nil
}
