package archive

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/archive/streamtest"
	"github.com/zankv/zankv/cdc/base/s3/s3test"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed"
)

//zankv:test release
func TestContinuity(t *testing.T) {
	t.Run("directory", func(t *testing.T) {
		root := t.TempDir()
		testContinuity(t, root, func(name string) string { return "file://" + root + "/" + name })
	})
	t.Run("bucket", func(t *testing.T) {
		server := s3test.Start(t)
		uri := func(name string) string { return server.URI(name) + "&upload-every=100ms" }
		testContinuity(t, filepath.Join(server.Folder, s3test.Bucket), uri)
	})
}

// testContinuity renames the folders in root, which stands for mounting and unmounting.
func testContinuity(t *testing.T, root string, uri func(name string) string) {
	s := streamtest.New(31).Fill(30, false)
	target := changefeed.Target{Spec: specOf(""), Cluster: "dc-a", Partition: 3, Partitions: 4}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	rename := func(from, to string) { must(os.Rename(filepath.Join(root, from), filepath.Join(root, to))) }
	open := func(name string) changefeed.Writer {
		t.Helper()
		target.Epoch++
		w, err := bucketSink(t, uri(name)).Open(t.Context(), target)
		must(err)
		return w
	}
	send := func(w changefeed.Writer, units int) (last changefeed.Reached, err error) {
		for _, u := range s.Units[:units] {
			if u.Event != nil {
				last, err = u.Reached, errors.Join(err, w.Event(t.Context(), &u.Stamp, u.Event, s.Names))
			}
		}
		return last, errors.Join(err, w.Flush(t.Context()))
	}
	fill := func(name string, units int) changefeed.Writer {
		t.Helper()
		w := open(name)
		last, err := send(w, units)
		must(err)
		streamtest.AwaitDurable(t, w, last.Position)
		target.Acknowledged, target.Store = last, w.Resume().Store
		return w
	}
	stopped := func(err error, why string) {
		t.Helper()
		if e, ok := errors.AsType[*changefeed.Error](err); !ok || e.Final || !strings.Contains(e.What, why) {
			t.Fatalf("got %v, want a passing error with %q", err, why)
		}
	}
	refused := func(why string) {
		t.Helper()
		_, err := bucketSink(t, uri("archive")).Open(t.Context(), target)
		stopped(err, why)
	}

	must(fill("older", 10).Close())
	w := fill("archive", 20) // another URI may begin empty
	rename("archive", "away")
	_, _ = send(w, 30) // the failure may come later
	testkit.Eventually(t, "the write to end", func() bool {
		return w.Err() != nil || w.Durable().Position != target.Acknowledged.Position
	})
	stopped(w.Err(), "removed or replaced")
	_ = w.Close() // it may repeat the failure

	refused("is missing")
	rename("older", "archive") // fails if the owner has created the folder
	refused("was replaced")
	rename("archive", "older")
	rename("away", "archive")
	must(fill("archive", 30).Close())

	rename("archive", "moved")
	w = open("moved")
	if r := w.Resume(); r.After != s.Last().Position || r.Store != "" {
		t.Errorf("an archive that has moved with its URI: %+v", r)
	}
	must(w.Close())
}
