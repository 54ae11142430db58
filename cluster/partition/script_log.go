package partition

import (
	"context"
	"log/slog"
)

// scriptLog holds the messages of redis.log until it is certain that the request won't run again.
type scriptLog struct {
	logger    *slog.Logger // may be nil
	partition string
	lines     []logLine
	bytes     int
}

type logLine struct {
	level slog.Level
	text  string
}

// heldLog bounds the held messages, in bytes. A script that logs more may repeat them.
const heldLog = 1 << 20

// Log implements script.Host.
func (l *scriptLog) Log(level int, text string) {
	levels := [...]slog.Level{slog.LevelDebug, slog.LevelDebug, slog.LevelInfo, slog.LevelWarn}
	if l.logger == nil {
		return
	}
	l.lines = append(l.lines, logLine{levels[level], text})
	if l.bytes += len(text) + tracedOverhead; l.bytes > heldLog {
		l.writeLog()
	}
}

func (l *scriptLog) writeLog() {
	for _, line := range l.lines {
		l.logger.Log(context.Background(), line.level, "a script says",
			"partition", l.partition, "text", line.text)
	}
	l.lines, l.bytes = nil, 0
}
