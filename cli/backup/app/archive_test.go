package app

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cli/internal/backup/pitr"
	"github.com/zankv/zankv/cli/test/pairtest"
	"github.com/zankv/zankv/cli/test/pairtest/realpair"
)

// The first night creates the changefeed, and the next ones use it.
func TestArchive(t *testing.T) {
	t.Parallel()
	realpair.Use(t)
	s := pairtest.NewSide(t, "dc-a", 2)
	pairtest.MustSet(t, s, "users:1", "Ada")
	client, err := admin.Dial([]string{s.GRPC})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	folder := filepath.Join(t.TempDir(), "a b", "archive")
	night := func(uri string) (code int, stdout, stderr string) {
		return command(t, "-lookup", s.GRPC, "-ns", "default", "-data_dir", t.TempDir(), "--json", "--archive", uri)
	}

	if code, stdout, stderr := night("file://archive"); code != 2 || stdout != "" || !strings.Contains(stderr, "want three slashes") {
		t.Errorf("exit %d: %s%s", code, stdout, stderr)
	}
	if code, stdout, stderr := night("file:///proc/none"); code != 1 || stdout != "" || !strings.Contains(stderr, "/proc/none") {
		t.Errorf("exit %d: %s%s", code, stdout, stderr)
	}
	if all, err := client.List(t.Context(), "default"); err != nil || len(all) > 0 {
		t.Fatalf("after a URI that doesn't work: %v, %v", all, err)
	}

	code, stdout, stderr := night(folder)
	if code != 0 || !strings.Contains(stderr, "created changefeed archive-default, which archives all changes to file:///") {
		t.Fatalf("exit %d: %s%s", code, stdout, stderr)
	}
	var result struct{ Manifest string }
	if err := json.Unmarshal([]byte(stdout), &result); err != nil {
		t.Fatal(err)
	}
	uri := (&url.URL{Scheme: "file", Path: folder}).String()
	b, err := backupdir.Open(result.Manifest)
	if err != nil || b.Manifest.Archive == nil || b.Manifest.Archive.URI != uri || b.Manifest.Archive.Changefeed != "archive-default" {
		t.Fatalf("%+v, %v", b, err)
	}

	if code, stdout, stderr := night(uri + "/"); code != 0 || stderr != "" {
		t.Errorf("exit %d: %s%s", code, stdout, stderr)
	}
	if code, _, stderr := night("file://" + t.TempDir()); code != 6 || !strings.Contains(stderr, "changefeed archive-default has another archive URI") {
		t.Errorf("exit %d: %s", code, stderr)
	}
	if err := os.Rename(folder, folder+".away"); err != nil {
		t.Fatal(err)
	}
	if code, _, stderr := night(uri); code != 4 || !strings.Contains(stderr, "point-in-time recovery has a gap: ") || !strings.Contains(stderr, "has no archive of partition default-0") {
		t.Errorf("exit %d: %s", code, stderr)
	}
	if err := os.Rename(folder+".away", folder); err != nil {
		t.Fatal(err)
	}
	if _, err := client.Pause(t.Context(), "archive-default"); err != nil {
		t.Fatal(err)
	}
	if code, stdout, stderr := night(uri); code != 1 || !strings.Contains(stdout, `"keys":1`) || !strings.Contains(stderr, "point-in-time recovery has a gap: changefeed archive-default is paused") {
		t.Errorf("exit %d: %s%s", code, stdout, stderr)
	}
}

// A rebuilt cluster doesn't touch the archive of the old one, from which it was restored.
func TestArchiveOfRebuiltCluster(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		folder, data := t.TempDir(), []string{t.TempDir(), t.TempDir(), t.TempDir()}
		night := func(s *pairtest.Side, i int) (stderr string) {
			pairtest.MustSet(t, s, "night", fmt.Sprint(i))
			code, stdout, stderr := command(t, "-lookup", s.GRPC, "-ns", "default", "-data_dir", data[i], "--archive", folder)
			if code != 0 {
				t.Fatalf("night %d: exit %d: %s%s", i, code, stdout, stderr)
			}
			return stderr
		}
		old := pairtest.NewSide(t, "dc-a", 2)
		night(old, 0)
		old.Stop()
		rebuilt := pairtest.NewSide(t, "dc-a", 2)
		if stderr := night(rebuilt, 1); !strings.Contains(stderr, "has the archive of an earlier cluster or namespace, so this one begins in file://"+folder+"/20") {
			t.Errorf("the first night: %s", stderr)
		}
		if stderr := night(rebuilt, 2); stderr != "" {
			t.Errorf("the next one: %s", stderr)
		}
		for i, dir := range data {
			if code, stdout, stderr := command(t, "verify", dir); code != 0 {
				t.Errorf("night %d: exit %d: %s%s", i, code, stdout, stderr)
			}
		}
		night(rebuilt, 0) // beside the old cluster's backup of the same day
		if code, stdout, stderr := command(t, "verify", data[0]); code != 0 || strings.Count(stdout, "intact") != 2 {
			t.Errorf("two histories in one directory: exit %d: %s%s", code, stdout, stderr)
		}
		// The wrong archive must not look like one without changes.
		b, err := backupdir.Open(data[1])
		if err != nil {
			t.Fatal(err)
		}
		_, err = pitr.Make(pairtest.Context(t), pitr.Options{Base: b, Archive: &backupfmt.Archive{URI: folder}, Dir: t.TempDir()})
		if err == nil {
			t.Error("the old cluster's archive continues the new one's backup")
		}
	})
}

// backdate makes a backup one of another day.
func backdate(t *testing.T, manifest string, day time.Time) (renamed string) {
	t.Helper()
	b, err := backupdir.Open(manifest)
	if err != nil {
		t.Fatal(err)
	}
	m := b.Manifest
	as := func(name string) string {
		to := strings.Replace(name, m.Date, day.Format(time.DateOnly), 1)
		if err := os.Rename(filepath.Join(b.Dir, name), filepath.Join(b.Dir, to)); err != nil {
			t.Fatal(err)
		}
		return to
	}
	for i := range m.Files {
		m.Files[i].Name, m.Files[i].Facts.Name = as(m.Files[i].Name), as(m.Files[i].Facts.Name)
	}
	renamed = filepath.Join(b.Dir, as(filepath.Base(manifest)))
	m.Date, m.Started, m.Finished = day.Format(time.DateOnly), day, day
	data, err := m.Encode()
	if err == nil {
		err = os.WriteFile(renamed, data, 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
	return renamed
}

// What is left after prune still has every moment since the given time.
func TestPruneArchive(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		s := pairtest.NewSide(t, "dc-a", 2)
		folder, data := t.TempDir(), t.TempDir()
		client, err := admin.Dial([]string{s.GRPC})
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		spec := changefeed.Spec{ID: "own", Namespace: "default", SinkURI: "file://" + folder + "?segment-bytes=4KiB", Heartbeat: changefeed.Duration(time.Second)}
		spec.SetDefaults()
		if _, err := client.Create(pairtest.Context(t), spec); err != nil {
			t.Fatal(err)
		}
		var manifests []string
		for _, days := range []int{10, 9, 8, 0} {
			for i := range 60 {
				pairtest.MustSet(t, s, fmt.Sprintf("%d:%d", days, i), strings.Repeat("v", 1000))
			}
			code, stdout, stderr := command(t, "-lookup", s.GRPC, "-ns", "default", "-data_dir", data, "-qps", "0", "--json", "--archive", folder)
			var result struct{ Manifest string }
			if err := json.Unmarshal([]byte(stdout), &result); err != nil || code != 0 {
				t.Fatalf("exit %d, %v: %s", code, err, stderr)
			}
			manifests = append(manifests, backdate(t, result.Manifest, time.Now().AddDate(0, 0, -days)))
		}
		// The archive goes on growing. What prune removes is settled once it has reached the last backup.
		restorable(t, manifests[3])
		before, err := filepath.Glob(folder + "/*/*.jsonl")
		if err != nil {
			t.Fatal(err)
		}
		gone := func() (n int) {
			for _, segment := range before {
				if _, err := os.Stat(segment); err != nil {
					n++
				}
			}
			return n
		}
		_, would, _ := command(t, "prune", data, "--keep", "7d", "--dry-run")
		if gone() != 0 {
			t.Error("--dry-run removed something")
		}
		code, stdout, stderr := command(t, "prune", data, "--keep", "7d")
		removed := gone()
		want := fmt.Sprintf("removed %s\nremoved %s\nremoved %d segments (", filepath.Base(manifests[0]), filepath.Base(manifests[1]), removed)
		if code != 0 || stderr != "" || !strings.HasPrefix(stdout, want) || strings.ReplaceAll(would, "would remove", "removed") != stdout || removed < 5 || len(before)-removed < 2 {
			t.Errorf("exit %d, %d of %d segments removed: %s%s", code, removed, len(before), stdout, stderr)
		}
		for i, manifest := range manifests {
			b, err := backupdir.Open(manifest)
			if i < 2 {
				if err == nil {
					t.Errorf("%s is still there", manifest)
				}
				continue
			}
			if err != nil {
				t.Fatal(err)
			}
			_, err = pitr.Make(pairtest.Context(t), pitr.Options{Base: b, Archive: b.Manifest.Archive, Dir: t.TempDir()})
			if err != nil {
				t.Errorf("%s: %v", manifest, err)
			}
		}
		for _, path := range []string{data, manifests[3]} {
			from, to := restorable(t, path)
			base := manifests[2]
			if path != data {
				base = path
			}
			b, err := backupdir.Open(base)
			if err != nil {
				t.Fatal(err)
			}
			o := pitr.Options{Base: b, Archive: b.Manifest.Archive, Dir: t.TempDir(), To: pitr.Moment{Time: from}}
			if _, err := pitr.Make(pairtest.Context(t), o); err != nil {
				t.Errorf("the first moment: %v", err)
			}
			o.To = pitr.Moment{Time: from.Add(-time.Second)}
			if _, err := pitr.Make(pairtest.Context(t), o); err == nil {
				t.Errorf("%s can be restored, too", o.To.Time)
			}
			o.To = pitr.Moment{Time: to}
			if result, err := pitr.Make(pairtest.Context(t), o); err != nil {
				t.Errorf("the last moment: %+v, %v", result, err)
			}
		}
		if code, stdout, stderr := command(t, "prune", data, "--keep", "7d"); code != 0 || stdout+stderr != "" {
			t.Errorf("once more: exit %d: %s%s", code, stdout, stderr)
		}
		if err := os.Rename(folder+"/default-0", folder+"/away"); err != nil {
			t.Fatal(err)
		}
		if code, stdout, stderr := command(t, "verify", data); code != 4 || !strings.Contains(stderr, "has no archive of partition default-0") {
			t.Errorf("without a partition: exit %d: %s%s", code, stdout, stderr)
		}
		if err := os.WriteFile(filepath.Join(data, "all:2020-01-01:default:.json"), nil, 0o644); err != nil {
			t.Fatal(err)
		}
		if code, stdout, stderr := command(t, "prune", data, "--keep", "1h"); code != 0 || stdout != "" || !strings.Contains(stderr, "archives stay as they are") {
			t.Errorf("with a damaged backup: exit %d: %s%s", code, stdout, stderr)
		}
	})
}

// restorable returns the moments that verify prints. It waits until there are some: the archive of
// a partition without changes grows every five seconds.
func restorable(t *testing.T, path string) (from, to time.Time) {
	t.Helper()
	pattern := regexp.MustCompile(`(?m)^restore --to can recover any point in time from (\S+) to (\S+), with file:///`)
	var found [][]string
	testkit.Await(t, "a moment that can be restored", func() error {
		code, stdout, stderr := command(t, "verify", path)
		found = pattern.FindAllStringSubmatch(stdout, -1)
		if code != 0 || len(found) > 1 || len(found) == 0 && !strings.Contains(stdout, "has only reached ") {
			t.Fatalf("exit %d: %s%s", code, stdout, stderr)
		}
		if len(found) == 0 {
			return errors.New(stdout)
		}
		return nil
	})
	var errs [2]error
	from, errs[0] = time.Parse(time.RFC3339, found[0][1])
	to, errs[1] = time.Parse(time.RFC3339, found[0][2])
	if err := errors.Join(errs[:]...); err != nil {
		t.Fatal(err)
	}
	return from, to
}

// An archive with a gap gives the moments on both sides.
func TestVerifyGap(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		s := pairtest.NewSide(t, "dc-a", 2)
		folder, data := t.TempDir(), t.TempDir()
		client, err := admin.Dial([]string{s.GRPC})
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		spec := changefeed.Spec{ID: "own", Namespace: "default", SinkURI: "file://" + folder, Heartbeat: changefeed.Duration(time.Second)}
		spec.SetDefaults()
		if _, err := client.Create(pairtest.Context(t), spec); err != nil {
			t.Fatal(err)
		}
		for days := range 2 {
			pairtest.MustSet(t, s, "a:1", "before")
			code, stdout, stderr := command(t, "-lookup", s.GRPC, "-ns", "default", "-data_dir", data, "--json", "--archive", folder)
			var result struct{ Manifest string }
			if err := json.Unmarshal([]byte(stdout), &result); err != nil || code != 0 {
				t.Fatalf("exit %d, %v: %s", code, err, stderr)
			}
			manifest := backdate(t, result.Manifest, time.Now().AddDate(0, 0, days-2))
			restorable(t, manifest)
			if days == 1 {
				break
			}
			for i := range 20 { // in both partitions
				pairtest.MustSet(t, s, fmt.Sprintf("there:%d", i), "v")
			}
			if _, err := client.Pause(pairtest.Context(t), spec.ID); err != nil {
				t.Fatal(err)
			}
			for i := range 20 {
				pairtest.MustSet(t, s, fmt.Sprintf("lost:%d", i), "v")
			}
			if _, err := client.SetCheckpoint(t.Context(), spec.ID, admin.Checkpoint{At: admin.SnapshotPlace}); err != nil {
				t.Fatal(err)
			}
			if _, err := client.Resume(pairtest.Context(t), spec.ID); err != nil {
				t.Fatal(err)
			}
		}
		if code, stdout, stderr := command(t, "verify", data); code == 0 || strings.Count(stdout, "any point in time") != 2 || !strings.Contains(stderr, "and continues with a snapshot at") {
			t.Errorf("exit %d: %s%s", code, stdout, stderr)
		}
	})
}
