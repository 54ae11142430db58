package imports

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/event/limits"
	"github.com/zankv/zankv/cli/internal/backup/convert"
	"github.com/zankv/zankv/cli/internal/backup/restore"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/command/rdb"
)

// dropPagesEvery is how often the pages of a dump are given back. They would count as the process's memory.
const dropPagesEvery = 20 * time.Millisecond

// readDump visits the keys and the libraries of an RDB file. The slices that visit gets are borrowed.
func readDump(ctx context.Context, path string, visit func(*rdb.Key) error, library func([]byte)) error {
	data, unmap, err := convert.MapFile(path)
	if err != nil {
		return err
	}
	defer unmap()
	var dropping sync.WaitGroup
	defer dropping.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	dropping.Go(func() {
		for wait.For(ctx, dropPagesEvery) == nil {
			_ = unix.Madvise(data, unix.MADV_DONTNEED) // only advice
		}
	})
	err = rdb.Each(data, limits.MaxEvent, func(k *rdb.Key) error { return cmp.Or(ctx.Err(), visit(k)) }, library)
	if _, bad := errors.AsType[*rdb.FileError](err); bad {
		return failure.New(failure.Invalid, "", "the source's dump can't be read: %w", err)
	}
	return err
}

// survey is what a dump holds.
type survey struct {
	keys      int64
	libraries []string
	large     map[keyID]bool // some keys with many elements
	// refused is the data that ZanKV can't store. dropped is data beside the keys' contents that stays behind.
	refused, dropped convert.LeftOut
}

// surveyDump reads a whole dump, and checks it against the target's limits.
func surveyDump(ctx context.Context, path string, of restore.Limits) (s survey, err error) {
	s.large = map[keyID]bool{}
	err = readDump(ctx, path, func(k *rdb.Key) error {
		if k.Keyless {
			s.dropped.Add("no key", k.Foreign)
			return nil
		}
		s.keys++
		const largeItems, mostLarge = 20_000, 1000
		if (len(k.Items) > largeItems || k.Stream != nil && len(k.Stream.Entries) > largeItems) && len(s.large) < mostLarge {
			s.large[keyID{int(k.Database), string(k.Name)}] = true
		}
		if why := unfit(k, of); why != "" {
			s.refused.Add(convert.KeyName(k.Database, k.Name), why)
		} else if k.Stream != nil && k.Stream.Producers > 0 {
			s.dropped.Add(convert.KeyName(k.Database, k.Name), "the message ids of XADD IDMP")
		}
		return nil
	}, func(code []byte) { s.libraries = append(s.libraries, string(code)) })
	return s, err
}

// unfit describes the kind of a key that the target can't store, or returns "".
func unfit(k *rdb.Key, of restore.Limits) string {
	name, value := 0, len(k.String)
	for i := range k.Items {
		name, value = max(name, len(k.Items[i].Name)), max(value, len(k.Items[i].Value))
	}
	if k.Type == event.TypeList {
		name, value = 0, name
	}
	switch {
	case k.Database >= database.Count:
		return fmt.Sprintf("a database above %d", database.Count-1)
	case k.Foreign != "":
		return k.Foreign
	case command.IsFeedKey(k.Name):
		return "a name that is reserved for the change stream"
	case len(k.Name) > min(of.Key, of.Value):
		return fmt.Sprintf("a name above max_key_bytes, which is %d", min(of.Key, of.Value))
	case name > of.SubKey:
		return fmt.Sprintf("a field or member above max_subkey_bytes, which is %d", of.SubKey)
	case max(name, value) > of.Value:
		return fmt.Sprintf("a value above max_value_bytes, which is %d", of.Value)
	}
	return ""
}
