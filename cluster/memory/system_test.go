package memory

import (
	"testing"
	"testing/fstest"
)

func TestDetect(t *testing.T) {
	const (
		cgroup, mounts, v = "proc/self/cgroup", "proc/self/mountinfo", "sys/fs/cgroup/"

		two  = "30 24 0:26 / /sys/fs/cgroup rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate\n"
		one  = "35 25 0:31 / /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory\n"
		cpu  = "34 25 0:30 / /sys/fs/cgroup/cpu rw - cgroup cgroup rw,cpu\n"
		none = "9223372036854771712\n"
	)
	machine := Limit{8 * gib, Machine}
	for name, c := range map[string]struct {
		files map[string]string
		want  Limit
	}{
		"no groups": {nil, machine},
		"v2, a container": {map[string]string{cgroup: "0::/\n", mounts: two, v + "memory.max": "1073741824\n"},
			Limit{gib, Container}},
		"v2, no limit": {map[string]string{cgroup: "0::/a\n", mounts: two, v + "a/memory.max": "max\n"}, machine},
		"v2, above the machine": {map[string]string{cgroup: "0::/a\n", mounts: two, v + "a/memory.max": "99999999999\n"},
			machine},
		"v2, a parent": {map[string]string{cgroup: "0::/a/b/c\n", mounts: two,
			v + "a/b/c/memory.max": "3000\n", v + "a/b/memory.max": "max\n", v + "a/memory.max": "2000\n",
			v + "other/memory.max": "1\n"}, Limit{2000, Container}},
		"v2, throttled": {map[string]string{cgroup: "0::/a\n", mounts: two,
			v + "a/memory.max": "3000\n", v + "a/memory.high": "2500\n"}, Limit{2500, Container}},
		"v2, outside the namespace": {map[string]string{cgroup: "0::/../a\n", mounts: two, v + "memory.max": "1\n"}, machine},
		"v1 beside v2": {map[string]string{cgroup: "4:memory:/a/b\n1:cpu:/c\n0::/\n", mounts: cpu + one,
			v + "memory/a/b/memory.limit_in_bytes": none, v + "memory/a/memory.limit_in_bytes": "4000\n"},
			Limit{4000, Container}},
		"v1, no limit": {map[string]string{cgroup: "4:memory:/\n", mounts: one, v + "memory/memory.limit_in_bytes": none},
			machine},
		"v1, only the own group is mounted": {map[string]string{cgroup: "4:cpu,memory:/docker/x y\n",
			mounts: `35 25 0:31 /docker/x\040y /sys/fs/cgroup/memory ro - cgroup cgroup rw,cpu,memory`,

			v + "memory/memory.limit_in_bytes": "6000\n", v + "memory/memory.stat": "rss 1\nhierarchical_memory_limit 5000\n"},
			Limit{5000, Container}},
		"nonsense": {map[string]string{cgroup: "x\n0::a\n", mounts: "y - z\n" + two, v + "memory.max": "-1"}, machine},
	} {
		root := fstest.MapFS{"proc/meminfo": {Data: []byte("MemTotal:        8388608 kB\nMemFree: 1 kB\n")}}
		for file, text := range c.files {
			root[file] = &fstest.MapFile{Data: []byte(text)}
		}
		if got := detect(root); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
	if got := detect(fstest.MapFS{}); got.Bytes != 0 {
		t.Errorf("without /proc: %+v", got)
	}
}
