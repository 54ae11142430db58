package imports

import (
	"bytes"
	"strconv"

	"github.com/zankv/zankv/cdc/event/limits"
	"github.com/zankv/zankv/cli/internal/cdc/imports/source"
	"github.com/zankv/zankv/cli/internal/cdc/imports/spool"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cluster/command"
)

// write is a command of the stream that changes data.
type write struct {
	database int
	args     [][]byte
	at       place
}

// transactions reads a spooled stream as transactions. A command outside MULTI is one, too.
type transactions struct {
	in     *spool.Reader
	parser *source.Parser
	// offset and database are those behind the last transaction.
	offset   int64
	database int
	writes   []write
}

func readTransactions(in *spool.Reader, from progress) *transactions {
	return &transactions{in: in, parser: source.NewParser(in, from.Offset), offset: from.Offset, database: from.Database}
}

func is(arg []byte, word string) bool { return bytes.EqualFold(arg, []byte(word)) }

// next returns the writes of the next transaction, which may have none. The slice is valid until the next call.
func (t *transactions) next() ([]write, error) {
	clear(t.writes)
	t.writes = t.writes[:0]
	selected, open, size := t.database, false, 0
	for first := true; first || open; first = false {
		args, err := t.parser.Next()
		if err != nil {
			return nil, err
		}
		switch name := args[0]; {
		case is(name, "multi") && !open, is(name, "exec") && open:
			open = !open
		case is(name, "select") && len(args) == 2:
			if selected, err = strconv.Atoi(string(args[1])); err != nil || selected < 0 {
				return nil, cantReplay(args, "it names no database")
			}
		case changesNoData(args):
		default:
			if size += source.Size(args); size > limits.MaxEvent {
				return nil, cantReplay(args, "its transaction is larger than any event")
			}
			t.writes = append(t.writes, write{selected, args, place{offset: t.parser.Offset(), time: t.in.Time()}})
		}
	}
	t.offset, t.database = t.parser.Offset(), selected
	return t.writes, nil
}

// changesNoData reports whether a command only keeps the link alive, carries a message, or fills a cache.
func changesNoData(args [][]byte) bool {
	for _, name := range [...]string{"ping", "replconf", "publish", "spublish", "script", "pfcount"} {
		if is(args[0], name) {
			return true
		}
	}
	return false
}

func cantReplay(args [][]byte, problem string) error {
	return failure.New(failure.Refused, startOver, "%s", command.CantReplay(args, problem))
}
