package bench

import (
	"context"
	"fmt"
	"os"
	"time"
)

// besideRestoreSection measures the light clients of the volume section for as long as a restore
// of the bulk section's strings takes. Their node has other keys, and small caches.
func besideRestoreSection(sites *farLine, name string, onVolume bool) Section {
	builds, shape := newBuilds(sites.o), sites.o.plainShape()
	row := func(what, sample string) Row { return builds.row(what, name, sample) }
	measure := func(ctx context.Context) (Samples, error) {
		all := Samples{}
		for _, b := range builds.nextOrder() {
			source := &bulkSource{bulkShape: shape, build: b, sites: sites}
			backup, err := source.backup(ctx)
			if source.end(); err != nil {
				return nil, err
			}
			samples, err := besideRestore(ctx, *b.o, sites.o.Dir, backup, onVolume)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", b.o.Zankv, err)
			}
			samples["restore.rps"] = float64(shape.keys) / samples["restore.s"]
			all.addBelow(name+"."+b.name, samples)
		}
		return all, nil
	}
	return Section{
		Name: name, About: "p99 of light clients beside a restore", Systems: []System{sites, builds},
		Measurements: []Measurement{{Name: name, Turn: turnCold, Run: measure, Longer: time.Hour}},
		Rows: []Row{
			row("alone: p99 of a cached write, ms", "nothing.write"), row("  of a cold read, ms", "nothing.read"),
			row("beside a restore: p99 of a cached write, ms", "restore.write"),
			row("  of a cold read, ms", "restore.read"), row("  the restore's keys/s", "restore.rps"),
		},
	}
}

func besideRestore(ctx context.Context, o Options, parent, backup string, onVolume bool) (_ Samples, err error) {
	if o.Dir, err = os.MkdirTemp(parent, "beside-"); err != nil {
		return nil, err
	}
	defer os.RemoveAll(o.Dir)
	jobs := []volumeJob{{name: "nothing"}, {name: "restore", backup: backup}}
	o.Keys = max(1, o.Keys/2) // by default, that is four times the caches
	if onVolume {
		return measureOnVolume(ctx, o, "zankv", jobs)
	}
	return measureJobs(ctx, &o, "zankv", jobs, func(bool) {})
}
