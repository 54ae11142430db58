package resp

import (
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// listedModules returns the reply to MODULE LIST. head begins a map of four pairs.
func listedModules(head string) string {
	module := func(name, version string) string {
		return head + "\r\n$4\r\nname\r\n$6\r\n" + name + "\r\n$3\r\nver\r\n:" + version +
			"\r\n$4\r\npath\r\n$0\r\n\r\n$4\r\nargs\r\n*0\r\n"
	}
	return "*2\r\n" + module("ReJSON", "20600") + module("search", "21000")
}

func TestToolsFindModules(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCluster(t, 1, nil, oneNamespace(1)).nodes[0].dial(NamespacePort)
		for _, step := range [][2]string{
			{"MODULE LIST", listedModules("*8")},
			{"HELLO 2", "modules\r\n" + listedModules("*8")},
			{"INFO", "# Modules\r\nmodule:name=ReJSON,ver=20600,"},
			{"INFO modules", "\nmodule:name=search,ver=21000,"},
			{"COMMAND LIST FILTERBY MODULE ReJSON", "\njson.get\r"},
			{"COMMAND LIST FILTERBY MODULE search", "\nft.search\r"},
			{"COMMAND LIST FILTERBY MODULE bf", "*0\r\n"},
			{"HELLO 3", "modules\r\n" + listedModules("%4")},
			{"MODULE LIST", listedModules("%4")},
		} {
			if got := c.do(strings.Fields(step[0])...); !strings.Contains(got, step[1]) {
				t.Errorf("%s: got %q, want %q in it", step[0], got, step[1])
			}
		}
	})
}
