package released

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cluster/local"
)

// exchange is an entry of reads.json: a command, and the reply that the release gave.
type exchange struct {
	database int
	command  []any // strings and numbers
	reply    string
}

func (e *exchange) UnmarshalJSON(data []byte) error {
	if err := json.Unmarshal(data, &[]any{&e.database, &e.command, &e.reply}); err != nil {
		return err
	}
	for i, arg := range e.command {
		if s, ok := arg.(string); ok {
			e.command[i] = text(s)
		}
	}
	return nil
}

// reads returns the entries of reads.json by database.
func reads(t *testing.T, path string) map[int][]exchange {
	data, err := os.ReadFile(path)
	must(t, err)
	var all []exchange
	must(t, json.Unmarshal(data, &all))
	databases := map[int][]exchange{}
	for _, e := range all {
		databases[e.database] = append(databases[e.database], e)
	}
	return databases
}

// repeat sends the commands to a database and compares the replies.
func repeat(t *testing.T, node local.Addresses, database int, exchanges []exchange) {
	t.Helper()
	if len(exchanges) == 0 {
		t.Fatalf("no reads for database %d", database)
	}
	pipe := connect(t, node, database, 2).Pipeline()
	var replies []*redis.Cmd
	for _, e := range exchanges {
		replies = append(replies, pipe.Do(t.Context(), e.command...))
	}
	_, _ = pipe.Exec(t.Context()) // each reply has its own error
	for i, e := range exchanges {
		reply, err := replies[i].Result()
		if got := render(reply); err != nil || got != e.reply {
			t.Errorf("database %d, %q: got %.200q, %v; want %.200q", database, fmt.Sprint(e.command), got, err, e.reply)
		}
	}
}

// render writes a RESP2 reply as reads.json has it, such as [2, 'caf\xe9']. Only bytes that aren't
// UTF-8 are escaped.
func render(reply any) string {
	switch reply := reply.(type) {
	case []any:
		var items []string
		for _, item := range reply {
			items = append(items, render(item))
		}
		return "[" + strings.Join(items, ", ") + "]"
	case string:
		var b strings.Builder
		for reply != "" {
			r, size := utf8.DecodeRuneInString(reply)
			if r == utf8.RuneError && size == 1 {
				fmt.Fprintf(&b, `\x%02x`, reply[0])
			} else {
				b.WriteRune(r)
			}
			reply = reply[size:]
		}
		return "'" + b.String() + "'"
	}
	return fmt.Sprint(reply)
}
