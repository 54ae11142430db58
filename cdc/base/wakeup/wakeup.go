// Package wakeup wakes a goroutine that waits on a channel with a buffer of one.
package wakeup

// Send never blocks. Wake-ups that the receiver hasn't taken yet count as one.
func Send(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
