package bench

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
)

// processorTime returns the seconds that the nodes have used so far.
func processorTime(pids ...int) (seconds float64, err error) {
	const ticksPerSecond = 100 // USER_HZ is the same on all of Linux's common platforms
	for _, pid := range pids {
		b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		if err != nil {
			return 0, fmt.Errorf("processor time: %w", err)
		}
		_, fields, _ := strings.Cut(string(b), ") ") // the name before it may have spaces
		var user, system float64
		if f := strings.Fields(fields); len(f) > 12 {
			_, err = fmt.Sscan(f[11]+" "+f[12], &user, &system)
		}
		if err != nil {
			return 0, fmt.Errorf("processor time of process %d: %w", pid, err)
		}
		seconds += (user + system) / ticksPerSecond
	}
	return seconds, nil
}

// awaitIdle returns when processes have together used less than a tenth of a core for a while. Until
// then their compactions would disturb a measurement.
func awaitIdle(ctx context.Context, while time.Duration, pids ...int) error {
	for before := -1.0; ; {
		used, err := processorTime(pids...)
		if err != nil || before >= 0 && used-before < while.Seconds()/10 {
			return err
		}
		if before = used; wait.For(ctx, while) != nil {
			return fmt.Errorf("the nodes don't become idle: %w", ctx.Err())
		}
	}
}
