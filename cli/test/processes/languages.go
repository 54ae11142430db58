package processes

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// InstalledClients returns the directory with the clients and applications of other languages. The caller is a
// package in cli/test.
func InstalledClients(ctx context.Context) (string, error) {
	out, err := Output(ctx, "../../../deployments/toolchain/clients/install.sh", "--where")
	if err != nil {
		return "", fmt.Errorf("the clients of other languages aren't installed: run `make deps-test`: %w", err)
	}
	return strings.TrimSpace(out), nil
}

// JavaLine returns the command line that runs a source file with the installed jars.
func JavaLine(home string) []string {
	return []string{"java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", filepath.Join(home, "java", "*")}
}

// HasRubyAndPHP reports whether deployments/toolchain/deps.sh installs the libraries for Ruby and PHP. They are
// the system's packages, so it does that only where the programs are known to fit their versions.
func HasRubyAndPHP() bool {
	system, err := os.ReadFile("/etc/os-release")
	return err == nil && strings.Contains(string(system), "VERSION_CODENAME=bookworm")
}
