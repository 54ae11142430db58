package imports

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/cdc/imports/source"
	"github.com/zankv/zankv/cli/internal/failure"
)

// A running importer carries out the cutover that another process asks for, so that its links needn't break.
// They talk in lines of JSON over a socket in the importer's directory: one request, and then replies. The
// cutover is cancelled when the asking process leaves.

const (
	socketName = "control"
	// startsWithin is how long an importer may have its directory without listening.
	startsWithin = time.Minute
)

type request struct {
	// Owner is that of the mark. Another cluster with the same id may share the directory.
	Owner uint64
	source.Login
	Ending
}

type reply struct {
	Line string
	// Last ends the replies. If Code is set, Line and Action describe a failure.
	Last   bool
	Code   failure.Code
	Action string
}

// atSocket passes a path of a directory's socket that is short enough for the kernel.
func atSocket[T any](dir string, use func(network, path string) (T, error)) (result T, err error) {
	f, err := os.Open(dir)
	if err != nil {
		return result, err
	}
	defer f.Close()
	return use("unix", fmt.Sprintf("/proc/self/fd/%d/%s", f.Fd(), socketName))
}

// cutOverFunc carries out a cutover.
type cutOverFunc func(ctx context.Context, r request, say func(string)) error

// listen answers requests, one at a time, until ctx ends. It returns the error of the last cutover.
func listen(ctx context.Context, dir string, owner uint64, cutOver cutOverFunc) error {
	if err := os.Remove(filepath.Join(dir, socketName)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	l, err := atSocket(dir, net.Listen)
	if err != nil {
		return err
	}
	l.(*net.UnixListener).SetUnlinkOnClose(false) // its path is gone
	defer l.Close()
	defer context.AfterFunc(ctx, func() { _ = l.Close() })()
	for {
		conn, err := l.Accept()
		if err != nil {
			return err
		}
		if err := answer(ctx, conn, owner, cutOver); ctx.Err() != nil {
			return err
		}
	}
}

func answer(ctx context.Context, conn net.Conn, owner uint64, cutOver cutOverFunc) error {
	ctx, cancel := context.WithCancel(ctx)
	requests, over := make(chan request, 1), make(chan struct{})
	go func() {
		defer close(over)
		defer cancel()
		if r := (request{}); json.NewDecoder(conn).Decode(&r) == nil {
			requests <- r
			_, _ = io.Copy(io.Discard, conn) // until either side closes
		}
	}()
	defer func() {
		_ = conn.Close()
		<-over
	}()
	out := json.NewEncoder(conn)
	var err error
	select {
	case <-ctx.Done():
		return ctx.Err()
	case r := <-requests:
		err = failure.New(failure.Conflict, "check --nodes and --dir", "the importer with this directory has another target")
		if r.Owner == owner {
			err = cutOver(ctx, r, func(line string) { _ = out.Encode(reply{Line: line}) })
		}
	}
	last := reply{Last: true}
	if err != nil {
		f := failure.Of(err)
		last.Code, last.Line, last.Action = f.Code, f.Message, f.Action
	}
	_ = out.Encode(last) // the other process may have left
	return err
}

// delegate lets the running importer cut over.
func delegate(ctx context.Context, o *Options, t *target) error {
	var conn net.Conn
	starting, cancel := context.WithTimeout(ctx, startsWithin)
	defer cancel()
	err := wait.Until(starting, func(context.Context) (err error) {
		conn, err = atSocket(o.dirOf(t), net.Dial)
		return err
	})
	if err != nil {
		return failure.New(failure.Conflict, "", "the importer with the directory %s takes no request: %v", o.dirOf(t), err)
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	state, err := t.mark(ctx, home, replaypb.ImportClient.Read, nil, false)
	if err != nil {
		return err
	}
	if rec, err := decodeRecord(state.GetStatus()); err == nil && len(rec.Shards) > 0 {
		_, info, err := source.Discover(ctx, &o.Source)
		if err := o.checkSource(&rec, info, err); err != nil {
			return err
		}
		if err := o.takeUsers(ctx, rec.Shards[0].Addresses[0]); err != nil {
			return err
		}
	}
	err = json.NewEncoder(conn).Encode(request{state.GetOwner(), o.Source.Login, o.Ending})
	for in := json.NewDecoder(conn); err == nil; {
		var r reply
		switch err = in.Decode(&r); {
		case err != nil:
		case r.Code != "":
			return &failure.Failure{Code: r.Code, Message: r.Line, Action: r.Action}
		case r.Last:
			return nil
		default:
			o.Say(r.Line)
		}
	}
	if ctx.Err() != nil {
		return failure.New(failure.Error, "see the importer's output", "interrupted: the cutover ends unless it is decided")
	}
	return failure.New(failure.Error, "repeat the command", "the importer has ended during the cutover: %v", err)
}
