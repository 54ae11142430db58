package psync

import (
	"context"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/libraries"
	"github.com/zankv/zankv/cdc/event/library"
)

// libraryLook is how often the first partition is asked for its libraries.
const libraryLook = 500 * time.Millisecond

// functionsOf returns the libraries of a first partition. A replica gets no definitions of indexes.
func functionsOf(c *client.Client, first *part, within time.Duration) *libraries.Namespace {
	n := libraries.Through(c, first.namespace, 1, within)
	n.OnlyFunctions = true
	return n
}

// followLibraries sends the changes of libraries of functions. sent are those in the file.
func (s *Source) followLibraries(ctx context.Context, l *link, first *part, sent library.Set) error {
	c := client.New(client.Options{Nodes: first.nodes, AskWithin: giveUp, GRPC: s.dial})
	defer c.Close()
	source := functionsOf(c, first, giveUp)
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
		if p, err = source.Read(ctx, 0, names...); err != nil {
			continue
		}
		commands := libraryCommands(sent, p, names)
		if err := l.commands(0, commands, func() { l.progress.libraries = sent.Sum() }); err != nil {
			return err
		}
	}
}

// librarySum returns the digest of the libraries that the leader of the first partition has.
func (s *Source) librarySum(ctx context.Context, first *part) (library.Digest, error) {
	c := client.New(client.Options{Nodes: first.nodes, AskWithin: infoPatience, GRPC: s.dial})
	defer c.Close()
	p, err := functionsOf(c, first, infoPatience).Read(ctx, 0)
	if err != nil {
		return library.Digest{}, err
	}
	return p.Versions.Sum(), nil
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
