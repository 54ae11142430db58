package psync

import (
	"context"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cluster/client"
	"github.com/zankv/zankv/cluster/library"
	"github.com/zankv/zankv/cluster/peer/libraries"
)

// libraryLook is how often the first partition is asked for its libraries.
const libraryLook = 500 * time.Millisecond

// followLibraries sends the changes of libraries of functions. l.libraries are those in the file.
func (s *Source) followLibraries(ctx context.Context, l *link, namespace string, first feed.Partition) error {
	c := client.New(client.Options{Nodes: first.Replicas, AskWithin: giveUp, GRPC: s.dial})
	defer c.Close()
	source, sent := libraries.Through(c, namespace, 1, giveUp), l.libraries
	for pause := libraryLook; ; {
		if err := wait.For(ctx, pause); err != nil {
			return err
		}
		p, err := source.Read(ctx, 0)
		if err != nil {
			continue // the partition has no leader, so its libraries don't change
		}
		if pause = libraryLook; p.Older { // each look at such a node opens a snapshot
			pause = idle
		}
		names := library.Differing(sent, p.Versions)
		if len(names) == 0 {
			continue
		}
		if p, err = source.Read(ctx, 0, names...); err == nil {
			l.write(libraryCommands(sent, p, names))
		}
	}
}

// libraryCommands returns a transaction that gives some libraries the codes in p, and updates sent. All
// deletions come first, because a function may have moved to another library.
func libraryCommands(sent library.Set, p *libraries.Partition, names []string) []byte {
	dst := command(nil, "MULTI")
	for _, name := range names {
		if sent[name].Exists() {
			dst = command(dst, "FUNCTION", []byte("DELETE"), []byte(name))
		}
	}
	for _, name := range names {
		if sent[name] = p.Versions[name]; sent[name].Exists() {
			dst = command(dst, "FUNCTION", []byte("LOAD"), []byte("REPLACE"), p.Codes[name])
		}
	}
	return command(dst, "EXEC")
}
