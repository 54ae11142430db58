package app

import (
	"bufio"
	"fmt"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/cdc/feeds"
	"github.com/zankv/zankv/cli/internal/repair/undo"
	"github.com/zankv/zankv/cli/internal/term"
)

// notUndone names the data that undo never looks at.
const notUndone = "function libraries, index definitions, users and settings"

func showUndo(c *cli.Context, s *undo.Summary) error {
	out := bufio.NewWriter(c.App.Writer)
	table := term.NewTable("DB", "TABLE", "CHANGES", "RESTORE", "REMOVE", "INTACT", "LEAVE")
	for _, t := range s.Tables() {
		table.Row(fmt.Sprint(t.Database), string(event.AppendKeyText(nil, []byte(t.Name))), fmt.Sprint(t.Changes),
			fmt.Sprint(t.Restore), fmt.Sprint(t.Remove), fmt.Sprint(t.Intact), fmt.Sprint(t.Leave))
	}
	if s.Total.Changes > 0 {
		_, _ = table.WriteTo(out) // Flush returns the error
	} else if s.Unnamed == 0 {
		fmt.Fprintln(out, "no change in the window passes the filters")
	}
	for _, left := range s.FirstLeft {
		fmt.Fprintf(out, "leave %s: %s\n", left.Name(), left.Reason)
	}
	if more := s.Total.Leave - uint64(len(s.FirstLeft)); more > 0 {
		fmt.Fprintf(out, "… and %d more, which the plan names\n", more)
	}
	fmt.Fprintf(out, "not looked at: %s\n", strings.Join(append(s.Skipped, notUndone), ", "))
	fmt.Fprintf(out, "the plan repairs %s; to carry it out: %s\n",
		term.Count(s.Total.Restore+s.Total.Remove, "key"), applyLine(c, c.String("plan")))
	return out.Flush()
}

func showUndoJSON(c *cli.Context, s *undo.Summary) error {
	left := []any{}
	for _, l := range s.FirstLeft {
		left = append(left, named(l.Key, inDatabase(l.Database, map[string]any{"left": l.Reason})))
	}
	return feeds.JSONLine(c.App.Writer, map[string]any{
		"plan": c.String("plan"), "total": s.Total, "tables": append([]*undo.Table{}, s.Tables()...),
		"first_left": left, "unnamed": s.Unnamed, "not_looked_at": append(s.Skipped, notUndone),
	})
}
