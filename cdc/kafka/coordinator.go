package kafka

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	kafkago "github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/protocol/describeconfigs"
	"github.com/segmentio/kafka-go/protocol/findcoordinator"

	"github.com/zankv/zankv/cdc/changefeed"
)

// Producer epochs come from a transaction coordinator, which needs Kafka's topic __transaction_state. Kafka creates
// that at its first use, by default with three replicas. With fewer brokers it says for ever that no coordinator
// is available yet.
const (
	transactionTopic    = "__transaction_state"
	transactionReplicas = "transaction.state.log.replication.factor"

	actionCoordinator = "check that the brokers run; with fewer than three, set their " + transactionReplicas +
		" and transaction.state.log.min.isr to at most their number, and restart them"
)

// coordinator returns the address of the broker that issues a producer's epochs.
func (cl *cluster) coordinator(ctx context.Context, transactionalID string) (string, error) {
	request := &findcoordinator.Request{Key: transactionalID, KeyType: int8(kafkago.CoordinatorKeyTypeTransaction)}
	answer, err := cl.askAny(ctx, request)
	if err != nil {
		return "", err
	}
	r := answer.(*findcoordinator.Response)
	if err := code(r.ErrorCode); err != nil {
		return "", fmt.Errorf("coordinator of %s: %w", transactionalID, err)
	}
	return hostPort(r.Host, r.Port), nil
}

// checkCoordinator refuses brokers that can't create the coordinator's topic. If they don't show their settings,
// it leaves that to the writer.
func (cl *cluster) checkCoordinator(ctx context.Context) error {
	m, err := cl.describe(ctx, transactionTopic)
	if err != nil || len(m.Brokers) == 0 || !errors.Is(code(m.Topics[0].ErrorCode), kafkago.UnknownTopicOrPartition) {
		return nil
	}
	b := m.Brokers[0]
	answer, err := cl.ask(ctx, hostPort(b.Host, b.Port), &describeconfigs.Request{
		Resources: []describeconfigs.RequestResource{{
			ResourceType: int8(kafkago.ResourceTypeBroker), ResourceName: strconv.Itoa(int(b.NodeID)),
			ConfigNames: []string{transactionReplicas},
		}},
	})
	if err != nil {
		return nil
	}
	for _, r := range answer.(*describeconfigs.Response).Resources {
		for _, e := range r.ConfigEntries {
			if n, _ := strconv.Atoi(e.ConfigValue); e.ConfigName == transactionReplicas && n > len(m.Brokers) {
				return &changefeed.Error{
					Stage: changefeed.StageSink, Code: changefeed.CodeSinkConfig, Action: actionCoordinator,
					What: fmt.Sprintf("Kafka can't issue producer epochs: %s is %d, and the number of brokers is %d",
						transactionReplicas, n, len(m.Brokers)),
				}
			}
		}
	}
	return nil
}
