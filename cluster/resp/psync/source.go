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
	"strconv"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cluster/command/rdb"
	"github.com/zankv/zankv/cluster/library"
)

const (
	// copies is the number of files that a node makes or sends at the same time.
	copies = 2
	// patience is how long the client may neither take nor say anything.
	patience = time.Minute
	// giveUp is how long a partition may have no replica that serves it.
	giveUp = 10 * time.Second
	// keepAlive is the time between two signs of life before the file, and idle that between two
	// commands after it.
	keepAlive = time.Second
	idle      = 10 * time.Second
)

var (
	errBusy = errors.New("this node is busy with other copies: try again later")
	errFull = errors.New("the disk of this node has no room for a copy: ask another one")
)

// Source copies namespaces. Its methods may be called concurrently.
type Source struct {
	directory feed.Directory
	dir       string
	room      func() bool
	logger    *slog.Logger
	dial      []grpc.DialOption
	slots     chan struct{}
}

// New returns a Source that keeps its files in a folder while they are needed. room reports whether the
// disk may take more of them. dial is for the connections to nodes.
func New(directory feed.Directory, dir string, room func() bool, logger *slog.Logger, dial ...grpc.DialOption) *Source {
	return &Source{directory: directory, dir: dir, room: room, logger: logger, dial: dial, slots: make(chan struct{}, copies)}
}

// Copy sends a namespace to a client, and then its changes, until the client or ctx ends. With
// stateOnly there are no changes. partial is set for PSYNC, whose answer names a history. An error means
// that nothing was sent.
func (s *Source) Copy(ctx context.Context, to net.Conn, namespace string, partial, stateOnly bool) error {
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
	parts, err := s.directory.Partitions(ctx, namespace)
	if err != nil {
		return err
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
	l := &link{conn: to}
	if partial {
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
	from, err := s.state(ctx, l, namespace, parts, file)
	if err == nil {
		err = l.send(file)
	}
	_ = file.Close() // frees its space
	release()
	switch {
	case err != nil:
	case stateOnly:
		<-ctx.Done()
	default:
		err = s.follow(ctx, l, namespace, parts, from)
	}
	if err != nil && ctx.Err() == nil {
		s.logger.Warn("a copy of a namespace ended", "namespace", namespace, "client", to.RemoteAddr().String(), "error", err)
	}
	return nil
}

// state writes the state of all partitions to a file. It returns where each one's changes follow.
func (s *Source) state(ctx context.Context, l *link, namespace string, parts []feed.Partition, file *os.File) (from []feed.From, err error) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		from, err = s.save(ctx, l, namespace, parts, file)
	}()
	t := time.NewTicker(keepAlive)
	defer t.Stop()
	for {
		select {
		case <-t.C:
			l.write([]byte("\n"))
		case <-done:
			return from, err
		}
	}
}

func (s *Source) save(ctx context.Context, l *link, namespace string, parts []feed.Partition, file *os.File) (from []feed.From, err error) {
	w := &writer{file: file, out: rdb.NewFile(file), room: s.room}
	for _, p := range parts {
		if len(p.Replicas) == 0 {
			return nil, fmt.Errorf("partition %d has no replica that is alive", p.Number)
		}
		at, err := s.partition(ctx, namespace, p, w)
		if err != nil {
			return nil, fmt.Errorf("partition %d: %w", p.Number, err)
		}
		from = append(from, at)
	}
	l.libraries = library.SetOf(w.libraries)
	return from, w.out.Close()
}

func (s *Source) partition(ctx context.Context, namespace string, p feed.Partition, w *writer) (from feed.From, err error) {
	// The state must have everything that was acknowledged before. The leader's log ends with that.
	end, err := feed.Open(ctx, feed.Config{Nodes: p.Replicas, Namespace: namespace, Partition: p.Number, From: feed.Latest(), GiveUp: giveUp, Dial: s.dial, Logger: s.logger})
	if err != nil {
		return from, err
	}
	defer end.Close()
	for err == nil {
		_, err = end.Next()
	}
	if !errors.Is(err, io.EOF) {
		return from, err
	}
	least, _ := end.Position()
	in, err := feed.OpenSnapshot(ctx, feed.SnapshotConfig{Nodes: p.Replicas, Namespace: namespace, Partition: p.Number, AtLeast: least, Libraries: p.Number == 0, GiveUp: giveUp, Dial: s.dial, Logger: s.logger})
	if err != nil {
		return from, err
	}
	defer in.Close()
	for _, code := range in.Base().Libraries {
		w.out.Function(code)
		w.libraries = append(w.libraries, code)
	}
	for {
		ev, _, err := in.Next()
		if errors.Is(err, io.EOF) {
			return in.Base().After(), w.end()
		}
		if err != nil {
			return from, err
		}
		for i := range ev.Mutations {
			if err := w.row(&ev.Mutations[i]); err != nil {
				return from, err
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
