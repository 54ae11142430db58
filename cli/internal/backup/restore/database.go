package restore

import (
	"context"
	"fmt"
	"strconv"

	"github.com/zankv/zankv/cluster/peer/replaypb"
)

// CreateDatabase creates a database of the namespace in o, as a client does: by its first write.
func CreateDatabase(ctx context.Context, o Options, number int, top *replaypb.TopologyResponse) error {
	r, err := newRun(&o, top)
	if err != nil {
		return err
	}
	r.journal = &journal{}
	attempt := 0
	err = r.persist(ctx, func() error {
		defer r.disconnect()
		attempt++
		if err := r.connectOne(attempt); err != nil {
			return err
		}
		c := r.conns[0]
		c.command("SELECT", nil, []byte(strconv.Itoa(number)))
		if err := c.wait(); err != nil {
			return err
		}
		c.command("SETRANGE", []byte("restore"), []byte("0"), nil) // an empty value changes nothing
		return c.wait()
	})
	if err != nil {
		return fmt.Errorf("create database %d of namespace %s: %w", number, o.Namespace, err)
	}
	return nil
}
