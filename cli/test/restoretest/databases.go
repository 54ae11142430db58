package restoretest

import (
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

// Select returns a client of a database of c's namespace. It is closed at the end of the test.
func Select(t *testing.T, c *redis.Client, number int) *redis.Client {
	o := c.Options()
	selected := redis.NewClient(&redis.Options{
		Addr: o.Addr, Username: o.Username, Password: o.Password, DB: number, Dialer: o.Dialer,
		Protocol: 2, DisableIdentity: true, MaxRetries: -1, ReadTimeout: time.Minute,
	})
	t.Cleanup(func() { selected.Close() })
	return selected
}

// Do runs a command, and ends the test if it fails.
func Do(t *testing.T, c *redis.Client, args ...any) {
	t.Helper()
	if err := c.Do(t.Context(), args...).Err(); err != nil {
		t.Fatalf("%.40s: %v", args[0], err)
	}
}
