package loss

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/base/durable"
	"github.com/zankv/zankv/cdc/base/filelock"
	"github.com/zankv/zankv/cdc/base/textfile"
	clusterclient "github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cli/internal/cdc/tail"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/contents"
)

// pathOf returns the file of a database. Each has its own, because an earlier release would replay
// all lines of a file into one database.
func pathOf(path string, number int) string {
	if number == 0 {
		return path
	}
	return path + ".db" + strconv.Itoa(number)
}

// Exported is a file that Export has written.
type Exported struct {
	Path string
	Size int64
}

// Export writes the events of a namespace into files, as lines of JSON: those of database 0 to path,
// and those of database N to path.dbN. begin returns where the events of a database begin. The files
// get their names when all are whole, and path comes last. Nothing is replaced.
//
// If a partition has no leader, Export saves what its replicas have applied, and then fails with
// failure.Unavailable.
func Export(ctx context.Context, cluster *client.Cluster, namespace, path string,
	begin func(*contents.Live) ([]tail.Partition, error),
) (files []Exported, err error) {
	top, err := cluster.Topology(ctx, namespace)
	if err != nil {
		return nil, fmt.Errorf("--nodes: %w", err)
	}
	held, err := filelock.Open(path + ".part")
	if errors.Is(err, filelock.ErrHeld) {
		return nil, failure.New(failure.Exists, "name another file", "another process is writing %s", path)
	} else if err != nil {
		return nil, err
	}
	defer held.Close()
	defer os.Remove(path + ".part")
	for number := range database.Count {
		if _, err := os.Lstat(pathOf(path, number)); err == nil {
			return nil, failure.New(failure.Exists, "remove it, or name another file", "%s exists", pathOf(path, number))
		}
	}
	all := clusterclient.Databases(top, namespace)
	var unconfirmed error
	for _, d := range all {
		from, err := contents.Open(ctx, cluster, d.Name)
		if err != nil {
			return nil, err
		}
		partitions, err := begin(from)
		if err != nil {
			return nil, err
		}
		f := Exported{Path: pathOf(path, d.Number-all[0].Number)}
		if f.Path != path {
			defer os.Remove(f.Path + ".part")
		}
		if f.Size, err = write(ctx, from, partitions, f.Path+".part"); errors.Is(err, feed.ErrUnconfirmed) {
			unconfirmed = failure.New(failure.Unavailable,
				"keep it, and export to another file once a majority of the nodes runs",
				"%s is saved, but may lack the last writes: a partition of %s has no leader", path, d.Name)
		} else if err != nil {
			return nil, err
		}
		files = append(files, f)
	}
	for _, f := range slices.Backward(files) {
		if err := os.Link(f.Path+".part", f.Path); err != nil {
			return nil, err
		}
	}
	return files, cmp.Or(durable.SyncParent(path), unconfirmed)
}

// RemoveExport removes the files of an export that isn't whole. Export names any that stays in its way.
func RemoveExport(path string) {
	for number := range database.Count {
		_ = os.Remove(pathOf(path, number))
	}
}

func write(ctx context.Context, from *contents.Live, partitions []tail.Partition, path string) (size int64, err error) {
	out, err := os.OpenFile(path, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return 0, err
	}
	defer out.Close()
	in, err := Running{from}.lines(ctx, partitions)
	if err != nil {
		return 0, err
	}
	defer in.Close()
	if size, err = io.Copy(out, in); err != nil && !errors.Is(err, feed.ErrUnconfirmed) {
		return 0, fmt.Errorf("export: %w", err)
	}
	return size, cmp.Or(out.Sync(), err)
}

// file is the lines of one database in a file.
type file struct{ path, cluster, database string }

// Cluster implements Source.
func (f file) Cluster() string { return f.cluster }

// Database implements Source.
func (f file) Database() string { return f.database }

// Open implements Source.
func (f file) Open(context.Context, *contents.Reach) (io.ReadCloser, error) {
	return textfile.Open(f.path)
}

// fileSet is a file and those of further databases beside it.
type fileSet struct {
	cluster string
	origins []string        // the other clusters that made writes in the files
	lines   map[string]file // by database
	empty   []int           // the numbers of the databases whose file is empty
}

func readFiles(ctx context.Context, path string) (*fileSet, error) {
	s := &fileSet{lines: map[string]file{}}
	for number := range database.Count {
		in, err := textfile.Open(pathOf(path, number))
		if number > 0 && errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if errors.Is(err, textfile.ErrEncoding) {
			return nil, failure.New(failure.Invalid, "", "%w", err)
		}
		if err != nil {
			return nil, failure.New(failure.NotFound, "", "%w", err)
		}
		err = s.read(in, pathOf(path, number), number)
		in.Close()
		if err != nil {
			return nil, failure.New(failure.Invalid, "name a file that zankv-repair export wrote",
				"%s: %w", pathOf(path, number), err)
		}
		if err := checkChains(ctx, pathOf(path, number)); err != nil {
			return nil, err
		}
	}
	if len(s.lines) == 0 {
		return nil, failure.New(failure.Invalid, "",
			"%s has no writes; export leaves a file empty if none is missing", path)
	}
	return s, nil
}

// read notes the databases of a file's lines. The output of other programs may have several.
func (s *fileSet) read(in io.Reader, path string, number int) error {
	var parser event.Parser
	var l event.Line
	for lines, first := bufio.NewReaderSize(in, 64<<10), true; ; first = false {
		line, err := nextLine(lines)
		if errors.Is(err, io.EOF) && len(line) == 0 {
			if first {
				s.empty = append(s.empty, number)
			}
			return nil
		}
		if err == nil || errors.Is(err, io.EOF) {
			err = parser.Parse(line, &l)
		}
		if err != nil {
			return err
		}
		s.cluster = cmp.Or(s.cluster, l.Stamp.Cluster)
		if l.Stamp.Cluster != s.cluster {
			return fmt.Errorf("a line is of cluster %s, and earlier ones are of %s", l.Stamp.Cluster, s.cluster)
		}
		if l.Kind == event.LineChange && l.Mutation.Origin != nil {
			if id := parser.Names.ID(l.Mutation.Version.Cluster); !slices.Contains(s.origins, id) {
				s.origins = append(s.origins, id)
			}
		}
		if other, ok := s.lines[l.Stamp.Namespace]; ok && other.path != path {
			return fmt.Errorf("%s has lines of %s, too", other.path, l.Stamp.Namespace)
		}
		s.lines[l.Stamp.Namespace] = file{path, s.cluster, l.Stamp.Namespace}
	}
}

// InFiles returns a namespace of a lost cluster from the files that Export has written to path. With
// rename, the lines may be of a single other namespace, which the survivor has under this name.
func InFiles(ctx context.Context, path, namespace string, rename bool, survivor *client.Cluster) (*Lost, error) {
	files, err := readFiles(ctx, path)
	if err != nil {
		return nil, err
	}
	top, err := survivor.Topology(ctx, "")
	if err != nil {
		return nil, fmt.Errorf("--survivor: %w", err)
	}
	named := clusterclient.DatabaseOf(top, namespace)
	if !slices.Contains(top.Namespaces, namespace) { // only the name can tell that it is a database
		named = clusterclient.DatabaseOf(&replaypb.TopologyResponse{Namespaces: top.Namespaces}, namespace)
	}
	wanted := files.of(named)
	names := slices.Sorted(maps.Keys(files.lines))
	if len(wanted) == 0 {
		if !rename || len(names) > 1 {
			return nil, failure.New(failure.Invalid, "check --namespace",
				"%s has no lines of namespace %s, but of %s", path, namespace, strings.Join(names, ", "))
		}
		wanted, files.lines[namespace] = []clusterclient.Database{named}, files.lines[names[0]]
	}
	lost, err := newLost(ctx, files.cluster, files.origins, named.Home, survivor)
	if err != nil {
		return nil, err
	}
	for _, one := range wanted {
		d, err := openDatabase(ctx, one, files.lines[one.Name], survivor)
		if err != nil {
			return nil, err
		}
		lost.add(d)
	}
	unread, err := files.lacking(ctx, clusterclient.Databases(top, namespace), survivor, lost.shared)
	if len(unread) > 0 {
		lost.Unread = failure.New(failure.Incomplete, "keep all files of export together, or use --nodes",
			"%s has nothing of %s: writes there weren't checked", path, strings.Join(unread, ", "))
	}
	return lost, err
}

// of returns the databases of a namespace that the files have lines of.
func (s *fileSet) of(named clusterclient.Database) (all []clusterclient.Database) {
	if _, ok := s.lines[named.Name]; ok {
		all = append(all, named)
	}
	for number := 1; number < database.Count && named.Number == 0; number++ {
		name := database.Name(named.Name, number)
		if _, ok := s.lines[name]; ok {
			all = append(all, clusterclient.Database{Name: name, Home: named.Name, Number: number})
		}
	}
	return all
}

// lacking returns the survivor's databases that the lost cluster had, too, and the files lack.
func (s *fileSet) lacking(ctx context.Context, all []clusterclient.Database, survivor *client.Cluster,
	shared []string,
) ([]string, error) {
	var names []string
	for _, d := range all {
		if _, ok := s.lines[d.Name]; ok || slices.Contains(s.empty, d.Number) {
			continue
		}
		if taken, err := originsOf(ctx, survivor, []clusterclient.Database{d}); err != nil {
			return nil, err
		} else if len(common(taken, shared)) > 0 {
			names = append(names, d.Name)
		}
	}
	return names, nil
}
