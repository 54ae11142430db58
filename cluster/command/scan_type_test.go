package command_test

import (
	"bytes"
	"strings"
	"testing"
)

func TestScanFindsEveryType(t *testing.T) {
	e := newExecutor(t)
	do := func(line string) string {
		text, _ := shown(string(e.Do(bytes.Fields([]byte(line))...)))
		return text
	}
	for _, create := range []string{
		"set k v", "setbit k 9 1", "pfadd k a", "hset k f v", "rpush k a", "sadd k a", "zadd k 1 a",
		"geoadd k 1 1 a", "xadd k 1-1 f v", "json.set k $ {}",
	} {
		do("del k")
		do(create)
		name := do("type k")
		for asked, want := range map[string]string{
			name: "[0 [k]]", strings.ToLower(name): "[0 [k]]", strings.ToUpper(name): "[0 [k]]", "none": "[0 []]",
		} {
			if got := do("scan 0 type " + asked); got != want {
				t.Errorf("after %s, SCAN TYPE %s gives %s, want %s", create, asked, got, want)
			}
		}
	}
}
