package psync

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/event/library"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cluster/command/rdb"
	"github.com/zankv/zankv/cluster/resp"
)

const (
	// copies is the number of files that a node makes or sends at the same time.
	copies = 2
	// patience is how long the client may neither take nor say anything.
	patience = time.Minute
	// giveUp is how long a partition may have no replica that serves it.
	giveUp = 10 * time.Second
	// tick is the time between two signs of life before the file, and after it between two looks for new
	// databases.
	tick = time.Second
	// idle is how long the client gets no command.
	idle = 5 * time.Second
)

var (
	errBusy = errors.New("this node is busy with other copies: try again later")
	errFull = errors.New("the disk of this node has no room for a copy: ask another one")
	// A replica removes no expired key by itself.
	errLocalDeletion = errors.New("the namespace has expiration_policy local_deletion, so a replica would never " +
		"remove its expired keys: take a copy with redis-cli --rdb, or with backup --format rdb")
)

// Source copies namespaces. Its methods may be called concurrently.
type Source struct {
	directory Directory
	dir       string
	room      func() bool
	logger    *slog.Logger
	dial      []grpc.DialOption
	slots     chan struct{}
	mu        struct {
		sync.Mutex
		links   []*link
		refused []refused
	}
}

// New returns a Source that keeps its files in a folder while they are needed. room reports whether the
// disk may take more of them. dial is for the connections to nodes.
func New(directory Directory, dir string, room func() bool, logger *slog.Logger, dial ...grpc.DialOption) *Source {
	return &Source{directory: directory, dir: dir, room: room, logger: logger, dial: dial, slots: make(chan struct{}, copies)}
}

// Copy implements resp.Source.
func (s *Source) Copy(ctx context.Context, to net.Conn, r resp.Replica) error {
	err := s.serve(ctx, to, r)
	if err != nil && r.Server { // Redis asks again at once, hundreds of times a second
		_ = wait.For(ctx, tick)
	}
	return err
}

func (s *Source) serve(ctx context.Context, to net.Conn, r resp.Replica) error {
	if !r.StateOnly && s.directory.LocalDeletion(r.Namespace) {
		return errLocalDeletion
	}
	if err := s.stillRefused(r); err != nil {
		return err
	}
	select {
	case s.slots <- struct{}{}:
	default:
		return errBusy
	}
	release := sync.OnceFunc(func() { <-s.slots })
	defer release()
	if !s.room() {
		return errFull
	}
	parts, err := s.parts(ctx, r.Namespace, s.directory.Databases(r.Namespace)...)
	if err != nil {
		return err
	}
	if r.NoKeys && r.StateOnly { // only the first partitions have libraries
		parts = slices.DeleteFunc(parts, func(p *part) bool { return p.partition != 0 })
	}
	file, err := os.CreateTemp(s.dir, ".copy-")
	if err != nil {
		return err
	}
	defer file.Close()
	if err := os.Remove(file.Name()); err != nil { // a killed process leaves nothing
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	l := newLink(to, r)
	defer s.list(l)()
	if r.Partial {
		var id [20]byte
		_, _ = rand.Read(id[:])
		l.write([]byte("+FULLRESYNC " + hex.EncodeToString(id[:]) + " 0\r\n"))
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		l.hear()
		cancel()
	}()
	defer func() {
		_ = to.SetReadDeadline(time.Unix(1, 0))
		<-ended
	}()
	reading, stopReaders := context.WithCancel(ctx)
	defer stopReaders()
	defer unsubscribe(parts...)
	sent, err := s.sendState(reading, l, parts, file)
	_ = file.Close() // frees its space
	release()
	switch {
	case err != nil:
	case r.StateOnly:
		<-ctx.Done()
	default:
		err = s.follow(ctx, l, parts, sent, stopReaders)
		s.remember(r, err, 0)
	}
	if err != nil && ctx.Err() == nil {
		s.logger.Warn("a copy of a namespace ended", "namespace", r.Namespace,
			"client", to.RemoteAddr().String(), "error", err)
	}
	return nil
}

// list shows a replica in Info until the result is called. A client that wants only the file is none.
func (s *Source) list(l *link) (remove func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !l.replica.StateOnly {
		s.mu.links = append(s.mu.links, l)
	}
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.mu.links = slices.DeleteFunc(s.mu.links, func(other *link) bool { return other == l })
	}
}

// sendState sends the state of all partitions, by way of a file. If there is none, the client gets the
// error in its place, and a replica keeps its data. sent are the libraries in the file.
func (s *Source) sendState(ctx context.Context, l *link, parts []*part, file *os.File) (sent library.Set, err error) {
	began := time.Now()
	saving, saved := context.WithCancel(context.WithoutCancel(ctx))
	go func() {
		defer saved()
		sent, err = s.save(ctx, l, parts, file)
	}()
	_ = every(saving, func() error { // returns when the file is saved
		l.write([]byte("\n"))
		return nil
	})
	if err != nil {
		s.remember(l.replica, err, max(time.Since(began), tick/rest))
		l.write([]byte("-ERR " + strings.Join(strings.Fields(err.Error()), " ") + "\r\n"))
		return nil, err
	}
	s.mu.Lock()
	s.forgetLocked(l.replica)
	s.mu.Unlock()
	l.note(func() { l.progress.state = stateLoading })
	return sent, l.send(file)
}

// save writes the file, and subscribes to the changes after it.
func (s *Source) save(ctx context.Context, l *link, parts []*part, file *os.File) (sent library.Set, err error) {
	w := &writer{file: file, out: rdb.NewFile(file).For(l.server), server: l.server, room: s.room}
	for _, p := range parts {
		base, err := s.partition(ctx, p, w, &l.replica)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", p, err)
		}
		l.note(func() { l.progress.positions[p.partID] = base.Position })
	}
	sent = library.SetOf(w.libraries)
	l.note(func() { l.progress.libraries = sent.Sum() })
	return sent, w.out.Close()
}

func (s *Source) partition(
	ctx context.Context, p *part, w *writer, replica *resp.Replica,
) (base feed.SnapshotBase, err error) {
	least, err := s.end(ctx, p) // the state must have everything that was acknowledged before
	if err != nil {
		return base, err
	}
	in, err := feed.OpenSnapshot(ctx, feed.SnapshotConfig{
		Nodes: p.nodes, Namespace: p.namespace, Partition: p.partition, Partitions: p.partitions, AtLeast: least,
		Libraries: p.partition == 0, GiveUp: giveUp, Dial: s.dial, Logger: s.logger,
	})
	if err != nil {
		return base, err
	}
	defer in.Close()
	if base = *in.Base(); !replica.StateOnly {
		if err := s.subscribe(ctx, p, base.After()); err != nil {
			return base, err
		}
	}
	if len(base.Indexes) > 0 {
		s.logger.Warn("psync: the RDB file leaves out the definitions of indexes",
			"namespace", p.namespace, "indexes", library.SetOf(base.Indexes).Names())
	}
	if replica.NoLibraries {
		base.Libraries = nil
	}
	if err := w.database(p.database, base.Libraries); err != nil || replica.NoKeys {
		return base, err
	}
	for {
		ev, _, err := in.Next()
		if errors.Is(err, io.EOF) {
			return base, w.end()
		}
		if err != nil {
			return base, err
		}
		for i := range ev.Mutations {
			if err := w.row(&ev.Mutations[i]); err != nil {
				return base, err
			}
		}
	}
}

// send sends a file. The checksum at its end is computed anew, because numbers of items were filled in.
func (l *link) send(file *os.File) error {
	size, err := file.Seek(0, io.SeekEnd)
	if err == nil {
		_, err = file.Seek(0, io.SeekStart)
	}
	if err != nil {
		return err
	}
	l.write([]byte("$" + strconv.FormatInt(size, 10) + "\r\n"))
	var sum rdb.Checksum
	content, chunk := io.LimitReader(file, size-8), make([]byte, 256<<10)
	for {
		n, err := content.Read(chunk)
		_, _ = sum.Write(chunk[:n])
		l.write(chunk[:n])
		switch {
		case l.failed() != nil:
			return l.failed()
		case errors.Is(err, io.EOF):
			l.write(sum.Append(nil))
			return l.failed()
		case err != nil:
			return err
		}
	}
}
