package loglevel

import (
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestConfiguredLevel(t *testing.T) {
	for text, want := range map[string]string{
		`"error"`: "error", `"WARN"`: "warn", `"debug"`: "debug", `0`: "error", `1`: "warn", `"2"`: "info",
		`4`: "debug", `5`: "", `-1`: "", `"loud"`: "", `""`: "", `true`: "",
	} {
		var level Level
		err := json.Unmarshal([]byte(text), &level)
		if want == "" {
			if err == nil || !strings.Contains(err.Error(), "log_level") {
				t.Errorf("%s: got %v, want an error that names the key", text, err)
			}
			continue
		}
		if written, _ := json.Marshal(level); err != nil || string(written) != `"`+want+`"` {
			t.Errorf("%s: got %s, %v; want %s", text, written, err, want)
		}
	}
}

func TestHandler(t *testing.T) {
	var logged strings.Builder
	level := Level(0).Var()
	log := slog.New(slog.NewTextHandler(&logged, &slog.HandlerOptions{Level: level}))
	for _, step := range []struct {
		method, query string
		status        int
		level         string
		changed       bool
	}{
		{"GET", "loglevel=debug", http.StatusOK, "info", false},
		{"POST", "loglevel=3", http.StatusOK, "debug", true},
		{"POST", "", http.StatusBadRequest, "debug", false},
		{"POST", "loglevel=9", http.StatusBadRequest, "debug", false},
		{"POST", "loglevel=1&logmode=db", http.StatusNotImplemented, "debug", false},
		{"POST", "loglevel=error", http.StatusOK, "error", true},
	} {
		logged.Reset()
		w := httptest.NewRecorder()
		Handler(level, log)(w, httptest.NewRequest(step.method, "/?"+step.query, nil))
		if got := Level(level.Level()).String(); w.Code != step.status || got != step.level ||
			w.Code == http.StatusOK && w.Body.String() != `{"log_level":"`+got+`"}`+"\n" {
			t.Errorf("%+v: got %d %s with level %s", step, w.Code, w.Body, got)
		}
		if strings.Contains(logged.String(), "log level changed") != step.changed {
			t.Errorf("%+v: logged %q", step, &logged)
		}
	}
	w := httptest.NewRecorder()
	Handler(nil, log)(w, httptest.NewRequest("POST", "/?loglevel=3", nil))
	if w.Code != http.StatusNotImplemented {
		t.Errorf("a logger with a fixed level: got %d %s", w.Code, w.Body)
	}
}
