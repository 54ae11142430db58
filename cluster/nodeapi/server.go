package nodeapi

import (
	"encoding/json"
	"net/http"
)

// Refusal is the body of an answer with an error status.
type Refusal struct {
	Message string `json:"message"`
}

// LeaderOnly returns the query parameter leader_only. The default is true.
func LeaderOnly(r *http.Request) bool { return r.URL.Query().Get("leader_only") != "false" }

// Reply answers with status 200 and v as indented JSON.
func Reply(w http.ResponseWriter, v any) { ReplyStatus(w, http.StatusOK, v) }

// ReplyStatus is Reply with another status.
func ReplyStatus(w http.ResponseWriter, status int, v any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	_ = e.Encode(v) // the only possible error is that the client has disconnected
}

// Refuse answers with a Refusal that has the error's text.
func Refuse(w http.ResponseWriter, status int, err error) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(Refusal{err.Error()})
}

// ReadBody decodes a request's JSON body, which may have up to limit bytes.
func ReadBody(w http.ResponseWriter, r *http.Request, limit int64, into any) error {
	return json.NewDecoder(http.MaxBytesReader(w, r.Body, limit)).Decode(into)
}
