package loss

import (
	"context"
	"math"
	"os"

	"github.com/zankv/zankv/cdc/verify"
	"github.com/zankv/zankv/cli/internal/failure"
)

// checkChains returns an error unless each partition's lines in a file are whole events that follow each
// other, with the content that their chains prove. A replay of anything else would write content that
// the lost cluster never had.
func checkChains(ctx context.Context, path string) error {
	in, err := os.Open(path)
	if err != nil {
		return err
	}
	defer in.Close()
	report, err := verify.Lines(ctx, in, path, verify.Options{MaxPartitions: math.MaxInt})
	if err != nil {
		return err
	}
	for _, p := range report.Partitions {
		if p.Problem != nil {
			return failure.New(failure.Invalid, "use the file as export wrote it, or export again",
				"%s is damaged or was edited: partition %s-%d: %s", path, p.Namespace, p.Partition, p.Problem)
		}
	}
	return nil
}
