package undotest

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// placeOf returns the partition and the position of a key's last change, as tail prints them.
func (s *site) placeOf(key string) (partition, position string) {
	lines := strings.Split(strings.TrimSpace(s.run(0, "zankv-cdc tail -q --format text --key "+key)), "\n")
	words := strings.Fields(lines[len(lines)-1])
	return words[0], words[1]
}

func TestPositions(t *testing.T) {
	withSite(t, 2, func(s *site) {
		s.do("mset {a}1 old {a}2 old {a}3 old {a}4 old")
		s.backUp()
		s.do("set {a}1 good; set {a}2 bad; set b good")
		parent, first := s.placeOf("{a}2")
		s.undo(0, "--partition "+parent+" --from "+first+" --until "+first, "repairs 1 key", "not looked at: default-0")
		s.undo(2, "--from "+first, "add --partition")
		s.undo(2, "--from "+parent+"=9"+first, "doesn't belong")
		s.cluster.Grow(s.T, 4)
		s.do("set {a}3 bad; set {a}4 good; wait")
		child, last := s.placeOf("{a}3")
		window := fmt.Sprintf("--from %s=%s --until %s=%s", parent, first, child, last)
		s.undo(2, window, "only one of --from and --until names db0/2")
		s.undo(3, window+",2=1s", "add --backup")
		s.undo(0, window+",2=1s --backup backup")
		s.apply(0)
		s.want("mget {a}1 {a}2 {a}3 {a}4; get b", "[good old old good] good")
	})
}

func TestLaterDatabases(t *testing.T) {
	withSite(t, 1, func(s *site) {
		s.backUp()
		s.must(s.send(1, "set k old").Err())
		s.do("wait")
		s.cluster.Grow(s.T, 2)
		s.must(s.send(2, "set k old").Err())
		window := s.window("flushall") + " --backup backup"
		s.undo(0, window+" --database 2 --json", `"not_looked_at":["default","default_db1",`, `"db":2`)
		s.undo(0, window+" --command flushall", "repairs 2 keys")
		s.do("wait") // for the archive
		s.undo(0, window, "repairs 2 keys")
		s.apply(0)
		if a, b := s.send(1, "get k").Val(), s.send(2, "get k").Val(); a != "old" || b != "old" {
			s.Errorf("got %v and %v", a, b)
		}
	})
}

func TestGaps(t *testing.T) {
	withSite(t, 1, func(s *site) {
		early := s.window("set k 1")
		s.run(0, "backup --data-dir backup --archive file://"+s.dir+"/archive?compression=none")
		s.do("set k missing; set other 1")
		window := s.window("set k bad")
		s.dropLog()
		s.undo(3, window, "may lack a part of the window")
		s.undo(3, early+" --backup backup", "no backup is from before")
		window += " --backup backup"
		s.undo(4, window+" --archive file://"+s.dir+"/none", "has no archive")

		s.run(0, "zankv-cdc changefeed remove --no-confirm -c archive-default")
		s.do("wait; set other 2")
		s.undo(0, window, "repairs 1 key") // the log continues the archive
		s.dropLog()
		s.undo(3, window, "has a gap")

		segments, _ := filepath.Glob("archive/*/*.*json*")
		for _, path := range segments {
			text := regexp.MustCompile(`.*"missing".*\n`).ReplaceAllString(s.file(path), "")
			s.must(os.WriteFile(path, []byte(text), 0o600))
		}
		s.undo(3, window, "the archive of partition 0")
	})
}

func TestMistakes(t *testing.T) {
	withSite(t, 2, func(s *site) {
		for _, options := range []string{
			"", "--from latest", "--from 30m --until 45m", "--from 0=2-9 --until 0=2-8", "--from 1m --until=",
			"--from 1m --command hste", "--from 1m --command eval", "--from 1m --op incr", "--from 1m --table a:b",
			"--from 1m --archive /a", "--from 1m users",
		} {
			s.undo(2, options)
		}
		for _, options := range []string{
			"--from 2=2-1", "--from db3/0=2-1", "--from 1m --database 3", "--from 1m --partition 2",
			"--from 1m --namespace none", "--from 1m --backup .", "--from 1m --backup none",
		} {
			s.undo(4, options)
		}
		s.undo(0, "--from earliest", "no change in the window")
		s.run(6, "zankv-repair undo --from 1m --plan undo.txt", "undo.txt exists")
	})
}
