package app

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/cdc/feeds"
	"github.com/zankv/zankv/cli/internal/repair/undo"
	"github.com/zankv/zankv/cli/internal/term"
)

// notUndone names the data that undo never looks at.
const notUndone = "function libraries, index definitions, users and settings"

// notLogged names the later writes that undo can't judge.
const notLogged = "later writes that changed nothing, and what clients and scripts have read"

func fullSyncGap(s *undo.Summary) string {
	return "a full sync at " + undo.Instant(s.Seen.FullSync) + " brought keys without their changes"
}

func notInLog(s *undo.Summary) []string {
	if s.Seen.FullSync == 0 {
		return []string{notLogged}
	}
	return []string{notLogged, fullSyncGap(s)}
}

func showKeys(out io.Writer, word string, first []undo.Left, all uint64) {
	for _, left := range first {
		fmt.Fprintf(out, "%s %s: %s\n", word, left.Name(), left.Reason)
	}
	if more := all - uint64(len(first)); more > 0 {
		fmt.Fprintf(out, "… and %d more, which the plan names\n", more)
	}
}

func keysJSON(word string, first []undo.Left) []any {
	all := []any{}
	for _, l := range first {
		all = append(all, named(l.Key, inDatabase(l.Database, map[string]any{word: l.Reason})))
	}
	return all
}

func showUndo(c *cli.Context, s *undo.Summary) error {
	out := bufio.NewWriter(c.App.Writer)
	table := term.NewTable("DB", "TABLE", "CHANGES", "RESTORE", "REMOVE", "INTACT", "LEAVE", "UNSURE")
	for _, t := range s.Tables() {
		table.Row(fmt.Sprint(t.Database), string(event.AppendKeyText(nil, []byte(t.Name))), fmt.Sprint(t.Changes),
			fmt.Sprint(t.Restore), fmt.Sprint(t.Remove), fmt.Sprint(t.Intact), fmt.Sprint(t.Leave),
			fmt.Sprint(t.Unsure))
	}
	if s.Total.Changes > 0 {
		_, _ = table.WriteTo(out) // Flush returns the error
	} else if s.Unnamed == 0 {
		fmt.Fprintln(out, "no change in the window passes the filters")
		fmt.Fprintln(out, strings.Join(s.Seen.Nearby(), "\n"))
	}
	showKeys(out, "leave", s.FirstLeft, s.Total.Leave)
	showKeys(out, "unsure", s.FirstUnsure, s.Total.Unsure)
	until := cmp.Or(undoUntil(c, s.Seen.Last), "the end of the log")
	fmt.Fprintf(out, "window: from %s until %s\n", cmp.Or(c.String("from"), "the start of the full sync"), until)
	fmt.Fprintf(out, "not in the log: %s\n", strings.Join(notInLog(s), "; "))
	fmt.Fprintf(out, "not looked at: %s\n", strings.Join(append(s.Skipped, notUndone), ", "))
	fmt.Fprintf(out, "the plan repairs %s; to carry it out: %s\n",
		term.Count(s.Repairs, "key"), applyLine(c, c.String("plan")))
	return out.Flush()
}

func showUndoJSON(c *cli.Context, s *undo.Summary) error {
	object := map[string]any{
		"plan": c.String("plan"), "total": s.Total, "tables": append([]*undo.Table{}, s.Tables()...),
		"first_left": keysJSON("left", s.FirstLeft), "first_unsure": keysJSON("unsure", s.FirstUnsure),
		"repairs": s.Repairs, "from": c.String("from"), "until": undoUntil(c, s.Seen.Last),
		"unnamed": s.Unnamed, "not_looked_at": append(s.Skipped, notUndone), "not_in_log": notInLog(s),
	}
	if s.Total.Changes == 0 && s.Unnamed == 0 {
		object["nearby"] = s.Seen.Nearby()
	}
	return feeds.JSONLine(c.App.Writer, object)
}
