package contents

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cli/internal/backup/sorted"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cluster/peer/compare"
	"github.com/zankv/zankv/cluster/store"
)

// Stored is the content of a backup. It keeps an index of the keys in a temporary folder, of some 150
// bytes a key.
type Stored struct {
	name, cluster string
	partitions    int
	until         int64
	keys          *sorted.File
	dir           string
	libraries     Libraries
}

// previewed is the size of the content that the index keeps for people.
const previewed = 64

// OpenBackup reads a whole backup, and checks it. The index is in a folder that it makes in dir.
// Close removes it.
func OpenBackup(ctx context.Context, b *backupdir.Backup, namespace, dir string) (*Stored, error) {
	s := &Stored{name: filepath.Base(b.Dir), partitions: 1, until: math.MaxInt64, libraries: librariesIn(b.Manifest)}
	if m := b.Manifest; m != nil {
		s.cluster, s.partitions, s.name = m.Cluster, max(m.Partitions, 1), fmt.Sprintf("backup of %s from %s", m.Cluster, m.Date)
		if !m.Finished.IsZero() {
			s.until = m.Finished.UnixNano()
		}
		for _, cut := range m.Cuts {
			s.until = max(s.until, cut.Clock)
		}
	}
	var err error
	if s.dir, err = os.MkdirTemp(dir, "zankv-diff-"); err != nil {
		return nil, err
	}
	in := &indexer{backup: b, namespace: namespace, now: time.Now().UnixMilli(), out: sorted.NewWriter(s.dir)}
	for i := range b.Files {
		if err := in.file(ctx, &b.Files[i]); err != nil {
			return nil, errors.Join(err, in.out.Remove(), os.RemoveAll(s.dir))
		}
	}
	split := false
	s.keys, err = in.out.Finish(func(older, _ []byte) []byte {
		split = true
		return older
	})
	if err == nil && split {
		err = failure.New(failure.Invalid, "name one of its files", "%s has keys in more than one file", b.Dir)
	}
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(s.dir))
	}
	return s, nil
}

// Until returns a time (ns) after all changes that the backup has, removals included.
func (s *Stored) Until() int64 { return s.until }

// Close removes the index.
func (s *Stored) Close() error { return errors.Join(s.keys.Close(), os.RemoveAll(s.dir)) }

// indexer reads the files of a backup.
type indexer struct {
	backup    *backupdir.Backup
	namespace string
	out       *sorted.Writer
	hash      store.ContentHash
	now       int64 // ms: fields that have expired by then are left out
	state     State
	key       []byte
	left      int // bytes that are free in the preview
}

func (x *indexer) file(ctx context.Context, f *backupdir.File) error {
	if _, err := x.backup.Check(f, func(int64) {}); err != nil {
		return err
	}
	in, err := x.backup.Open(f)
	if err != nil {
		return err
	}
	defer in.Close()
	h := in.Header()
	if h.Namespace != x.namespace {
		return failure.New(failure.Invalid, "name it with --namespace", "%s is of namespace %s", f.Name, h.Namespace)
	}
	for {
		rec, err := in.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil && rec.Begins {
			x.begin(h, rec)
			err = ctx.Err()
		}
		if err != nil {
			return err
		}
		elements := rec.Elements
		if h.Type == backupfmt.Stream {
			_, elements = rec.StreamRows()
		}
		x.elements(h.Type, elements)
		if rec.Ends && (h.Type != backupfmt.Hash || x.state.Count > 0) {
			if err := x.end(); err != nil {
				return err
			}
		}
	}
}

func (x *indexer) begin(h *backupfmt.Header, rec *backupfmt.Record) {
	x.key, x.left = h.LogicalKey(x.key[:0], rec.Key), previewed
	x.state = State{Type: h.Type.StoredWith(&rec.Facts), ExpireAt: rec.Facts.ExpireAt, Version: Version{Time: rec.Facts.Version}}
	if m, n := x.backup.Manifest, int(rec.Facts.Cluster); m != nil && n > 0 && n <= len(m.Clusters) {
		x.state.Version.Cluster = m.Clusters[n-1]
	}
	x.hash.Begin(x.key, x.state.Type, x.state.ExpireAt)
	if h.Type == backupfmt.KV {
		x.hash.Value(rec.Value)
		x.state.Count = uint64(len(rec.Value))
		x.show(rec.Value)
	}
	x.hash.End()
}

// show adds a word to the preview.
func (x *indexer) show(word []byte) {
	if x.left > 0 {
		x.state.Preview = append(x.state.Preview, compare.Clip(word, x.left))
		x.left -= len(word) + 1
	}
}

func (x *indexer) elements(t backupfmt.Type, all []backupfmt.Element) {
	for i := range all {
		e := &all[i]
		if t == backupfmt.Stream {
			x.hash.Field(e.Name, e.Value, 0)
			if id, _ := event.ParseSub(e.Name); id == (event.StreamID{}) { // the anchor, or a consumer group's row
				x.state.Count--
				continue
			}
			name, texts := event.StreamRow(e.Name, e.Value)
			for _, word := range append([][]byte{name}, texts...) {
				x.show(word)
			}
			continue
		}
		if t == backupfmt.Hash && e.Score != 0 && int64(e.Score) <= x.now {
			x.state.Count--
			continue
		}
		x.show(e.Name)
		switch t {
		case backupfmt.List:
			x.hash.Item(e.Name)
		case backupfmt.ZSet:
			x.hash.Member(e.Name, e.Score)
			x.show(strconv.AppendFloat(nil, e.Score, 'g', -1, 64))
		case backupfmt.Hash:
			x.hash.Field(e.Name, e.Value, int64(e.Score))
			x.show(e.Value)
		default:
			x.hash.Field(e.Name, nil, 0)
		}
	}
	x.state.Count += uint64(len(all))
}

// A record of the index has the digest (16 bytes, little-endian), the expiry (8), and the state as
// JSON.
const recordHead = 24

func (x *indexer) end() error {
	x.state.Digest = x.hash.Sum()
	b := binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(nil, x.state.Digest.Lo), x.state.Digest.Hi)
	b = binary.LittleEndian.AppendUint64(b, uint64(x.state.ExpireAt))
	text, err := json.Marshal(&x.state)
	if err != nil {
		return err
	}
	return x.out.Add(x.key, append(b, text...))
}

// Name implements Side.
func (s *Stored) Name() string { return s.name }

// Cluster implements Side.
func (s *Stored) Cluster() string { return s.cluster }

// Partitions implements Side.
func (s *Stored) Partitions() int { return s.partitions }

// Ahead implements Side.
func (s *Stored) Ahead(_ context.Context, from []byte, count uint32) (ahead []byte, err error) {
	left := int64(count) * int64(s.partitions)
	err = s.keys.Range(from, nil, func(key, _ []byte) (bool, error) {
		if left == 0 {
			ahead = key
			return false, nil
		}
		left--
		return true, nil
	})
	return ahead, err
}

// visit calls f with the digests of the keys in a scope.
func (s *Stored) visit(ctx context.Context, of *Scope, f func(key []byte, sum store.Sum)) error {
	return s.keys.Range(of.From, of.To, func(key, value []byte) (bool, error) {
		if expireAt := int64(binary.LittleEndian.Uint64(value[16:])); expireAt == 0 || expireAt > of.Wall {
			f(key, sumAt(value, 0))
		}
		return true, ctx.Err()
	})
}

// Digests implements Side.
func (s *Stored) Digests(ctx context.Context, of Scope, buckets, count uint32) (sums []store.Sum, ahead []byte, err error) {
	sums = make([]store.Sum, buckets)
	err = s.visit(ctx, &of, func(key []byte, sum store.Sum) {
		b := compare.Bucket(key, buckets)
		sums[b] = sums[b].Add(sum)
	})
	if err == nil && of.To != nil {
		ahead, err = s.Ahead(ctx, of.To, count)
	}
	return sums, ahead, err
}

// List implements Side.
func (s *Stored) List(ctx context.Context, of Scope, buckets uint32, wanted []uint32) (map[string]store.Sum, error) {
	all, in := map[string]store.Sum{}, make([]bool, buckets)
	for _, b := range wanted {
		in[b] = true
	}
	return all, s.visit(ctx, &of, func(key []byte, sum store.Sum) {
		if in[compare.Bucket(key, buckets)] {
			all[string(key)] = sum
		}
	})
}

// States implements Side. The keys must be in byte order.
func (s *Stored) States(ctx context.Context, of Scope, keys [][]byte, _ uint32) ([]State, error) {
	states, i := make([]State, len(keys)), 0
	if len(keys) == 0 {
		return states, nil
	}
	last := append(bytes.Clone(keys[len(keys)-1]), 0)
	return states, s.keys.Range(keys[0], last, func(key, value []byte) (bool, error) {
		for i < len(keys) && bytes.Compare(keys[i], key) < 0 {
			i++
		}
		if i == len(keys) || !bytes.Equal(keys[i], key) {
			return true, ctx.Err()
		}
		var state State
		if err := json.Unmarshal(value[recordHead:], &state); err != nil {
			return false, err
		}
		if state.ExpireAt == 0 || state.ExpireAt > of.Wall {
			states[i] = state
		}
		return true, nil
	})
}
