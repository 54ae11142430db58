package kafka

import (
	"log/slog"
	"strings"
	"testing"
)

//zankv:test release
func TestOneBrokerWithKafkasDefaults(t *testing.T) {
	t.Parallel()
	b := startBroker(t, "", transactionReplicas+"=3\ntransaction.state.log.min.isr=2\n")
	config, err := ParseURI(b.uri("orders", ""))
	if err != nil {
		t.Fatal(err)
	}
	sink, err := New(config, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer sink.Close()
	if err := sink.Check(t.Context(), "dc-a", "default", 1); err == nil ||
		!strings.Contains(err.Error(), transactionReplicas+" is 3") {
		t.Errorf("Check: %v", err)
	}
	if _, err := sink.cluster.coordinator(t.Context(), "id"); !strings.Contains(judge(err).action, transactionReplicas) {
		t.Errorf("a writer gets %v, with the advice %q", err, judge(err).action)
	}
}
