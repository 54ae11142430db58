package keyload

import (
	"context"
	"fmt"
	"math/rand/v2"

	"golang.org/x/sync/errgroup"
)

// Name returns the name of a key, by its number.
func Name(key int) string { return fmt.Sprintf("key:%012d", key) }

// FillAscending writes each key once, in the order of their names, as a restore does. That takes a single connection,
// so it sends without waiting for replies. The values are random bytes, so that the store is as large as the data.
func (d Data) FillAscending(ctx context.Context, addr string) error {
	const keys = 2000 // of an MSET
	group, ctx := errgroup.WithContext(ctx)
	c, err := Mix{}.connect(ctx, addr)
	if err != nil {
		return err
	}
	group.Go(func() (err error) {
		var command client
		random, text := rand.NewChaCha8([32]byte{}), make([]byte, d.ValueBytes)
		for first := 0; first < d.Keys && err == nil; first += keys {
			end := min(first+keys, d.Keys)
			command.out = fmt.Appendf(command.out[:0], "*%d\r\n$4\r\nMSET\r\n", 1+2*(end-first))
			for key := first; key < end; key++ {
				_, _ = random.Read(text) // never fails
				command.addKey(key)
				command.addBulk(text)
			}
			_, err = c.conn.Write(command.out)
		}
		return err
	})
	group.Go(func() (err error) {
		for first := 0; first < d.Keys && err == nil; first += keys {
			err = c.anyReply()
		}
		return err
	})
	return group.Wait()
}
