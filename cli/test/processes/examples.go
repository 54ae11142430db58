package processes

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
)

// FoldExamples returns the command line of each program in deployments/examples/fold, by language. It
// builds the one in Go into dir.
func FoldExamples(ctx context.Context, dir string) (map[string][]string, error) {
	const example = "github.com/zankv/zankv/deployments/examples/fold"
	program := filepath.Join(dir, "fold")
	if out, err := exec.CommandContext(ctx, "go", "build", "-o", program, example).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("processes: build %s: %w: %s", example, err, out)
	}
	out, err := exec.CommandContext(ctx, "go", "list", "-f", "{{.Dir}}", example).Output()
	if err != nil {
		return nil, fmt.Errorf("processes: find %s: %w", example, err)
	}
	folder := strings.TrimSpace(string(out))
	jars, err := KafkaJars() // the broker has Jackson
	return map[string][]string{
		"Go": {program}, "Python": {"python3", filepath.Join(folder, "fold.py")},
		"Java": {"java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", filepath.Join(jars, "*"), filepath.Join(folder, "Fold.java")},
	}, err
}
