package placedriver

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/zankv/zankv/cluster/auth/audit"
	"github.com/zankv/zankv/cluster/meta/memmeta"
)

func TestStandbyAuditsThatItIsNotElected(t *testing.T) {
	var log strings.Builder
	store := memmeta.New()
	defer store.Close()
	d := New(Options{Meta: store, Drivers: store.Drivers(), Audit: audit.NewStream(&log)})
	request, answer := httptest.NewRequest(http.MethodPost, "http://127.0.0.1/cluster/upgrade/begin", nil), httptest.NewRecorder()
	request.RemoteAddr = "127.0.0.1:1"
	d.routes().ServeHTTP(answer, request)
	if answer.Code != http.StatusBadRequest || !strings.Contains(log.String(), `"error":"`+NotLeader) {
		t.Errorf("got %d, and the line %s", answer.Code, &log)
	}
}
