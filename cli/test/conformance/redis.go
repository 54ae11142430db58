package conformance

import (
	"context"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/processes"
)

// StartRedis runs a real redis-server for x86-64 on a free port, without persistence, until the test
// ends. It returns the server's address. If the program is missing, the test fails, because without
// the oracle it would prove nothing.
func StartRedis(tb testing.TB) (addr string) {
	tb.Helper()
	if runtime.GOARCH == "amd64" {
		return startRedis(tb, "redis-server")
	}
	root, err := testkit.Root()
	if err != nil {
		tb.Fatal(err)
	}
	return startRedis(tb, filepath.Join(root, "deployments/toolchain/foreign/redis-server"))
}

func startRedis(tb testing.TB, program string) (addr string) {
	tb.Helper()
	testkit.NeedsProcess(tb)
	ctx, cancel := context.WithTimeout(tb.Context(), testkit.Patience)
	defer cancel()
	r, err := processes.StartRedis(ctx, program, tb.TempDir())
	if err != nil {
		tb.Fatalf("conformance: redis-server is the oracle of these tests, and `make deps-test` installs it: %v", err)
	}
	tb.Cleanup(r.Kill)
	return r.Addr()
}
