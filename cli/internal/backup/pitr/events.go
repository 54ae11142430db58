package pitr

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"time"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/archive"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/failure"
)

// Read opens the archive of a partition.
func Read(at *backupfmt.Archive, cluster, namespace string, partition uint32) (*archive.Reader, error) {
	r, err := archive.Open(at.URI, namespace, partition, archive.ReadOptions{Cluster: cluster, Changefeed: at.Changefeed})
	if errors.Is(err, fs.ErrNotExist) {
		return nil, failure.New(failure.NotFound, "name the sink of a changefeed that has existed since before the "+
			"backup. All nodes and this machine must see the same directory",
			"%s has no archive of partition %s-%d", shown(at.URI), namespace, partition)
	}
	return r, err
}

// endOf returns the time at which a partition's archive ends. If that can't be read, it returns when the
// archive was last written. So an archive that ended long ago may be damaged, or in cold storage.
func endOf(m *backupfmt.Manifest, at *backupfmt.Archive, partition uint32) (time.Time, error) {
	r, err := Read(at, m.Cluster, m.Namespace, partition)
	if unread, ok := errors.AsType[*archive.EndError](err); ok {
		return unread.Modified, nil
	}
	if err != nil {
		return time.Time{}, err
	}
	until, _, err := r.End()
	return until, err
}

// After returns the events behind a cut, up to the next growth. It returns an error if the archive doesn't have all of
// them, or has another history.
func After(ctx context.Context, r *archive.Reader, c *backupfmt.Cut) (*Events, error) {
	growths, err := growthsAfter(ctx, r, c)
	if err != nil {
		return nil, err
	}
	s := &Events{archive: r, cut: c}
	if len(growths) > 0 {
		if s.growth = &growths[0]; s.growth.Last.Compare(c.Position) <= 0 {
			return s, nil
		}
	}
	s.stream, err = r.Events(ctx, changefeed.Place{After: c.Position, Chain: c.Chain, ChainKnown: true, History: c.History})
	if err != nil {
		return nil, fmt.Errorf("the archive of partition %d behind %s: %w", c.Partition, c.Position, err)
	}
	return s, nil
}

// Events is the stream behind a cut. An archive of another history returns no events, because a
// changefeed then continues from the log. For a backup, that would hide the changes.
type Events struct {
	stream  changefeed.Stream // nil if no event lies between the cut and the growth
	growth  *archive.Growth   // nil if the partition hasn't grown
	archive *archive.Reader
	cut     *backupfmt.Cut
	begun   bool
	at      event.Position // of the last event
}

// Close closes the stream.
func (s *Events) Close() error {
	if s.stream == nil {
		return nil
	}
	return s.stream.Close()
}

// Next returns the next event or bookmark, or io.EOF.
func (s *Events) Next(ctx context.Context) (*changefeed.Item, error) {
	if s.stream == nil || s.growth != nil && s.at == s.growth.Last {
		return nil, io.EOF
	}
	item, err := s.stream.Next(ctx)
	if err == nil && item.Event != nil {
		s.at = item.Stamp.Position
	}
	if errors.Is(err, io.EOF) && s.growth != nil {
		err = failure.New(failure.Compacted, "take a later backup",
			"%s lacks changes before the namespace grew, up to %s", s.archive.Path(), s.growth.Last)
	}
	if errors.Is(err, io.EOF) && !s.begun {
		err = cmp.Or(s.unchanged(), err)
	}
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("the archive of partition %d: %w", s.cut.Partition, err)
	}
	s.begun = true
	return item, err
}

// unchanged returns an error unless an archive without events behind the cut proves that there
// were none.
func (s *Events) unchanged() error {
	until, h, err := s.archive.End()
	if h.Differs(s.cut.History) {
		return failure.New(failure.Mismatch, "name the archive that was written when the backup was made",
			"its history differs from the backup's: the cluster was rebuilt, or the namespace recreated")
	}
	last, failed := s.archive.LastEvent()
	if until.IsZero() { // only an empty segment is left, and its name tells how far the lost ones went
		last = s.archive.Newest()
	}
	if err = cmp.Or(err, failed); err == nil && last.Compare(s.cut.Position) > 0 {
		return failure.New(failure.Compacted, "take a later backup",
			"%s lacks the changes after %s, up to %s", s.archive.Path(), s.cut.Position, last)
	}
	return err
}

// Continues returns an error unless the archive continues a backup that was just made, without a
// gap, and keeps growing.
func (a *Archive) Continues(ctx context.Context, m *backupfmt.Manifest) error {
	if a == nil {
		return nil
	}
	deadline := time.Now().Add(patience)
	for i := range m.Cuts {
		r, err := a.reach(ctx, &m.Cuts[i], deadline)
		if err != nil {
			return err
		}
		stream, err := After(ctx, r, &m.Cuts[i])
		if err != nil {
			return err
		}
		if _, err = stream.Next(ctx); errors.Is(err, io.EOF) {
			err = nil
		}
		if err = errors.Join(err, stream.Close()); err != nil {
			return err
		}
	}
	s, err := a.client.Get(ctx, a.spec.ID)
	if err == nil {
		err = a.trouble(&s, false)
	}
	if err != nil {
		return err
	}
	if warning := a.trouble(&s, true); warning != nil {
		a.say(warning.Error())
	}
	return nil
}

// reach waits until the archive of a partition has everything up to a cut.
func (a *Archive) reach(ctx context.Context, c *backupfmt.Cut, deadline time.Time) (*archive.Reader, error) {
	for began, told := time.Now(), false; ; {
		r, err := Read(a.Noted(), a.cluster, a.spec.Namespace, c.Partition)
		if err != nil {
			return nil, err
		}
		if r.Newest().Compare(c.Position) >= 0 {
			return r, nil
		}
		s, err := a.client.Get(ctx, a.spec.ID)
		if err == nil {
			err = a.trouble(&s, time.Now().After(deadline))
		}
		if err == nil && time.Now().After(deadline) {
			err = behind(a, c, r.Newest())
		}
		if !told && time.Since(began) > silence {
			told = true
			a.say(fmt.Sprintf("waiting until the archive of partition %d has reached the backup", c.Partition))
		}
		if err == nil {
			err = wait.For(ctx, pause)
		}
		if err != nil {
			return nil, err
		}
	}
}

func behind(a *Archive, c *backupfmt.Cut, newest event.Position) error {
	return failure.New(failure.Unhealthy, "zankv-cdc changefeed query -c "+a.spec.ID+" says what holds it back", "changefeed %s is behind: partition %d has reached %s, and the backup is from %s", a.spec.ID, c.Partition, newest, c.Position)
}
