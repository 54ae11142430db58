package bench

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
)

// processorTime returns the seconds that processes have used so far. It includes their ended
// children, such as the one in which Redis writes a dump.
func processorTime(pids ...int) (seconds float64, err error) {
	const ticksPerSecond = 100 // USER_HZ is the same on all of Linux's common platforms
	for _, pid := range pids {
		b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		if err != nil {
			return 0, fmt.Errorf("processor time: %w", err)
		}
		_, fields, _ := strings.Cut(string(b), ") ") // the name before it may have spaces
		var user, system, childUser, childSystem float64
		if f := strings.Fields(fields); len(f) > 14 {
			_, err = fmt.Sscan(strings.Join(f[11:15], " "), &user, &system, &childUser, &childSystem)
		}
		if err != nil {
			return 0, fmt.Errorf("processor time of process %d: %w", pid, err)
		}
		seconds += (user + system + childUser + childSystem) / ticksPerSecond
	}
	return seconds, nil
}

// microseconds returns the processor time that processes take for each of n things that do does.
func microseconds(n int, do func() error, pids ...int) (float64, error) {
	before, err := processorTime(pids...)
	if err != nil {
		return 0, err
	}
	if err := do(); err != nil {
		return 0, err
	}
	after, err := processorTime(pids...)
	return 1e6 * (after - before) / float64(n), err
}

// rested waits, for at most three minutes, until processes are idle. Compactions that earlier writes
// left behind would slow a measurement, and not the one that it is compared with.
func rested(ctx context.Context, pids ...int) error {
	const look, idle = 250 * time.Millisecond, 0.2 // of a core
	for range 720 {
		us, err := microseconds(1, func() error { return wait.For(ctx, look) }, pids...)
		if err != nil || us < idle*float64(look.Microseconds()) {
			return err
		}
	}
	return nil
}
