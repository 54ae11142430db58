// Package loglevel reads the level of a process's log from its configuration, and changes it over
// HTTP.
package loglevel

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
)

// Level is the lowest level that is logged. The zero value is info.
type Level slog.Level

// Usage describes a command-line option that takes a Level.
const Usage = "log only messages of this `LEVEL` and above: error, warn, info or debug (default: info)"

// levels has the names, and the numbers of the original ZanKV.
var levels = map[string]slog.Level{
	"error": slog.LevelError, "warn": slog.LevelWarn, "info": slog.LevelInfo, "debug": slog.LevelDebug,
	"0": slog.LevelError, "1": slog.LevelWarn, "2": slog.LevelInfo, "3": slog.LevelDebug, "4": slog.LevelDebug,
}

// Set parses a level's name or number.
func (l *Level) Set(text string) error {
	level, ok := levels[strings.ToLower(text)]
	if !ok {
		return fmt.Errorf("got %.40q, want error, warn, info, debug, or a number from 0 (error) to 4", text)
	}
	*l = Level(level)
	return nil
}

// String returns the level's name.
func (l Level) String() string { return strings.ToLower(slog.Level(l).String()) }

// MarshalText returns the level's name.
func (l Level) MarshalText() ([]byte, error) { return []byte(l.String()), nil }

// UnmarshalJSON accepts a string or a number.
func (l *Level) UnmarshalJSON(b []byte) error {
	if err := l.Set(strings.Trim(string(b), `"`)); err != nil {
		return fmt.Errorf("log_level: %w", err)
	}
	return nil
}

// Var returns a new variable with this level, for a handler of slog and for Handler.
func (l Level) Var() *slog.LevelVar {
	v := new(slog.LevelVar)
	v.Set(slog.Level(l))
	return v
}

// Handler answers with the level in v. A POST first sets it to the parameter loglevel, and logs the
// change. v is nil if the logger's level can't be changed.
func Handler(v *slog.LevelVar, log *slog.Logger) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		status, key, text := answer(v, log, r)
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(status)
		_ = json.NewEncoder(w).Encode(map[string]string{key: text}) // fails only if the client has gone
	}
}

func answer(v *slog.LevelVar, log *slog.Logger, r *http.Request) (status int, key, text string) {
	if v == nil {
		return http.StatusNotImplemented, "message", "the program that embeds this process sets its log level"
	}
	if r.Method == http.MethodPost {
		var level Level
		if err := level.Set(r.FormValue("loglevel")); err != nil {
			return http.StatusBadRequest, "message", "parameter loglevel: " + err.Error()
		}
		if r.FormValue("logmode") != "" {
			return http.StatusNotImplemented, "message", "one level holds for the whole process: leave logmode out"
		}
		v.Set(slog.Level(level))
		log.Log(r.Context(), max(slog.Level(level), slog.LevelInfo), "log level changed until the next start",
			"log_level", level.String())
	}
	return http.StatusOK, "log_level", Level(v.Level()).String()
}
