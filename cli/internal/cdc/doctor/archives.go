package doctor

import (
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cli/internal/cdc/feeds"
)

// codeUnbacked means that no backup leads into an archive.
const codeUnbacked changefeed.Code = "archive-without-backup"

// unbacked returns a note if the backup that has created an archive hasn't finished. Each backup of all keys updates
// the archive's changefeed. An archive that begins again later has a gap instead.
func unbacked(s *feeds.Status) []Finding {
	if spec := &s.Spec; spec.ID != "archive-"+spec.Namespace || spec.Parent != "" || spec.Generation > 1 {
		return nil
	}
	return []Finding{{
		Changefeed: s.Spec.ID, State: changefeed.Warning, Stage: changefeed.StageSink, Code: codeUnbacked, Note: true,
		Reason: "no backup of all keys has finished since the archive began, so restore --to has nothing to start from",
		Action: "wait for a running backup, or take one with --archive and --again",
	}}
}
