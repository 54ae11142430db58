package main

// Go's monitor thread sleeps for 20 µs at a time while goroutines make system calls. On a busy node these
// wake-ups take about a tenth of the CPU time. A timer slack of 1 ms lets the kernel put them off. Go's own
// timers are about as coarse.
//
// A thread inherits its slack, and the monitor starts before any Go code runs. So a C constructor sets it.
// A slack other than Linux's default is the operator's (systemd's TimerSlackNSec=), and stays.

// #include <sys/prctl.h>
//
// __attribute__((constructor)) static void zankv_set_timer_slack(void) {
//   if (prctl(PR_GET_TIMERSLACK) == 50000) prctl(PR_SET_TIMERSLACK, 1000000UL);
// }
import "C"
