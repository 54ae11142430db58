package drills

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

// follow waits until doctor prints a command, and runs it. Then doctor must stop printing it, and exit 0.
func (d *drill) follow(command string) {
	d.Helper()
	printed, line := regexp.MustCompile(command), ""
	doctor := func() *process { return d.run("zankv-cdc doctor", 0, 1) }
	d.await(5*time.Minute, func() error {
		if line = printed.FindString(strings.Join(strings.Fields(doctor().String()), " ")); line == "" {
			return fmt.Errorf("doctor doesn't print %s", command)
		}
		return nil
	})
	d.run(strings.ReplaceAll(line, "…", "1GB"))
	d.await(5*time.Minute, func() error {
		if p := doctor(); p.code != 0 || printed.MatchString(p.String()) {
			return fmt.Errorf("%s hasn't helped", line)
		}
		return nil
	})
}

func TestPrintedRemedies(t *testing.T) {
	play(t, 1, setup{partitions: [2]int{1, 1}}, func(d *drill) {
		d.must(os.Setenv("ZANKV_NODES", d.primary.GRPC))
		dir := sure(filepath.Abs("archive"))(d)
		d.run("zankv-cdc changefeed create -c files --bandwidth 200KB --sink-uri file://" + dir)
		for i := range 300 {
			d.do(fmt.Sprintf("set k%d %050000d", i, i))
			pass(100 * time.Millisecond)
		}
		d.follow(`zankv-cdc changefeed update -c files --nodes \S+ --bandwidth …`)
		d.must(d.primary.Client(1).Set(d.ctx, "k", 1, 0).Err())
		d.follow(`zankv-cdc changefeed update -c files --nodes \S+ --all-databases`)
	})
}
