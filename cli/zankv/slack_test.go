package main

import (
	"testing"

	"golang.org/x/sys/unix"
)

func TestThreadsLeaveTheDefaultTimerSlack(t *testing.T) {
	if got, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0); err != nil || got == 50_000 {
		t.Errorf("the timer slack is %d ns: %v", got, err)
	}
}
