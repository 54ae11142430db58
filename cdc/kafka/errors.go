package kafka

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"

	kafkago "github.com/segmentio/kafka-go"

	"github.com/zankv/zankv/cdc/changefeed"
)

var (
	errNoLeader    = errors.New("it has no leader now")
	errLogin       = errors.New("it closes the connection at the first request: does it want a login (sasl=…)?")
	errListener    = errors.New("it ends the connection at once")
	errNoTopic     = errors.New("unknown topic")
	errExpired     = errors.New("it closes the connection right after the login: has the token expired?")
	errNoPartition = errors.New("the topic has no such partition")
)

// verdict is the meaning of an error, for changefeeds and for a RawClient alike.
type verdict struct {
	code changefeed.Code
	// retry says that the same request may succeed a little later.
	retry  bool
	cause  cause
	action string
}

// cause says whether somebody has to change the URI, the topic or the brokers' settings.
type cause uint8

const (
	// passing errors may end by themselves.
	passing cause = iota
	// setupAtFirst is setup until a broker has answered, and passing afterwards.
	setupAtFirst
	// setup errors last until somebody acts. A changefeed keeps trying, so that it notices that.
	setup
	// hopeless errors stop a changefeed, too.
	hopeless
)

const (
	actionDown    = "check that the brokers run, and that this machine reaches their advertised.listeners"
	actionSlow    = "check the brokers' load, disks and request queues, the network, and whether they were stopped"
	actionStorage = "free or repair the brokers' disks, and bring replicas back until min.insync.replicas are in sync"
	actionGrant   = "grant the missing rights with kafka-acls.sh --add"
	actionRights  = actionGrant + ": Describe, DescribeConfigs, Read and Write for the topic, " +
		"and Create if it is missing"
	actionLogin  = "check that tls, cert, key, sasl, user and the password or token fit the brokers' listener"
	actionTopic  = "check the topic with kafka-topics.sh --describe; recreate it, or name another one in the URI"
	actionFenced = "nothing, if the changefeed was taken over by another node; otherwise check that no other " +
		"process uses the same cluster id and changefeed id"
	actionReopen = "nothing: the stream is opened again, which finds out what the broker has"
	actionLarge  = "raise the topic's max.message.bytes; otherwise smaller pieces are tried"
	actionConfig = "correct the URI"
	actionTime   = "check the clocks; set the topic's message.timestamp.type=LogAppendTime, or raise its " +
		"message.timestamp.before.max.ms and after.max.ms"
	actionQuota = "raise the brokers' quota for this user, or for client id " + clientID
	actionBug   = "if this repeats, check the broker's log, and report it with the broker's version"
)

var (
	brokerDown    = verdict{changefeed.CodeBrokerDown, true, passing, actionDown}
	brokerSlow    = verdict{changefeed.CodeBrokerSlow, true, passing, actionSlow}
	brokerStorage = verdict{changefeed.CodeBrokerStorage, true, passing, actionStorage}
	topicUnknown  = verdict{changefeed.CodeTopic, true, passing, actionTopic}
	tooLarge      = verdict{changefeed.CodeMessageTooLarge, false, passing, actionLarge}
	fenced        = verdict{changefeed.CodeFenced, false, passing, actionFenced}
	outOfStep     = verdict{changefeed.CodeFenced, false, passing, actionReopen}
	noRights      = verdict{changefeed.CodeBrokerAuth, false, setup, actionRights}
	wrongLogin    = verdict{changefeed.CodeBrokerAuth, false, setup, actionLogin}
)

// verdicts has the verdicts on Kafka's error numbers. Any other number counts as an unknown
// refusal.
var verdicts = map[kafkago.Error]verdict{
	kafkago.Unknown:                      {changefeed.CodeBrokerDown, true, passing, actionSlow},
	kafkago.InvalidMessage:               brokerSlow,
	kafkago.RequestTimedOut:              brokerSlow,
	kafkago.ConcurrentTransactions:       brokerSlow,
	kafkago.UnknownTopicOrPartition:      topicUnknown,
	kafkago.UnknownTopicID:               topicUnknown,
	kafkago.InconsistentTopicID:          topicUnknown,
	kafkago.LeaderNotAvailable:           brokerDown,
	kafkago.NotLeaderForPartition:        brokerDown,
	kafkago.BrokerNotAvailable:           brokerDown,
	kafkago.ReplicaNotAvailable:          brokerDown,
	kafkago.ListenerNotFound:             brokerDown,
	kafkago.NetworkException:             brokerDown,
	kafkago.GroupLoadInProgress:          brokerDown,
	kafkago.GroupCoordinatorNotAvailable: {changefeed.CodeBrokerDown, true, passing, actionCoordinator},
	kafkago.NotCoordinatorForGroup:       brokerDown,
	kafkago.NotController:                brokerDown,
	kafkago.FencedLeaderEpoch:            brokerDown,
	kafkago.UnknownLeaderEpoch:           brokerDown,
	kafkago.OffsetNotAvailable:           brokerDown,
	kafkago.ThrottlingQuotaExceeded:      {changefeed.CodeBrokerThrottled, true, passing, actionQuota},
	kafkago.NotEnoughReplicas:            brokerStorage,
	kafkago.NotEnoughReplicasAfterAppend: brokerStorage,
	kafkago.KafkaStorageError:            brokerStorage,
	kafkago.LogDirNotFound:               brokerStorage,
	kafkago.MessageSizeTooLarge:          tooLarge,
	kafkago.RecordListTooLarge:           tooLarge,
	kafkago.InvalidProducerEpoch:         fenced,
	kafkago.ProducerFenced:               fenced,
	kafkago.OutOfOrderSequenceNumber:     outOfStep,
	kafkago.DuplicateSequenceNumber:      outOfStep,
	kafkago.UnknownProducerId:            outOfStep,
	kafkago.InvalidProducerIDMapping:     outOfStep,
	kafkago.TopicAuthorizationFailed:     noRights,
	kafkago.ClusterAuthorizationFailed:   noRights,
	kafkago.SASLAuthenticationFailed:     wrongLogin,
	kafkago.UnsupportedSASLMechanism:     wrongLogin,
	kafkago.InvalidTopic:                 {changefeed.CodeTopic, false, hopeless, actionTopic},
	kafkago.InvalidPartitionNumber:       {changefeed.CodeTopic, false, hopeless, actionTopic},
	kafkago.InvalidTimestamp:             {changefeed.CodeTopic, false, setup, actionTime},
	kafkago.InvalidRecord:                {changefeed.CodeTopic, false, passing, actionTime},
	kafkago.TransactionalIDAuthorizationFailed: {changefeed.CodeBrokerAuth, false, setup,
		actionGrant + ": Write and Describe for transactional ids that begin with zankv/"},
	kafkago.InvalidTransactionTimeout: {changefeed.CodeSinkConfig, false, setup,
		"raise the brokers' transaction.max.timeout.ms to at least a minute"},
	kafkago.UnsupportedCompressionType: {changefeed.CodeSinkConfig, false, setup,
		"set compression in the URI to a codec that the brokers take, or to none"},
	kafkago.IllegalSASLState: {changefeed.CodeBrokerAuth, false, setup,
		"the broker wants SASL: add sasl=…&user=…&password-file=… to the URI"},
	kafkago.InvalidReplicationFactor: {changefeed.CodeTopic, false, setup,
		"set replication in the URI to at most the number of brokers, or add brokers"},
	kafkago.InvalidConfiguration: {changefeed.CodeSinkConfig, false, hopeless,
		"correct the topic-config options in the URI"},
	kafkago.PolicyViolation: {changefeed.CodeTopic, false, setup,
		"create the topic manually as the brokers require, with as many partitions as the namespace has"},
}

// ownVerdicts has the verdicts on this package's errors. The first that an error wraps counts.
var ownVerdicts = []struct {
	err error
	verdict
}{
	// A broker that is shutting down causes these two as well.
	{errLogin, verdict{changefeed.CodeBrokerAuth, true, setupAtFirst, actionLogin}},
	{errExpired, verdict{changefeed.CodeBrokerAuth, true, passing, "renew the token, and check the clocks"}},
	{errListener, verdict{changefeed.CodeBrokerDown, true, setupAtFirst, actionLogin}},
	{errNotKafka, verdict{changefeed.CodeSinkConfig, false, setup, "correct the address or the option tls in the URI"}},
	{errCorrupt, verdict{changefeed.CodeCorrupt, false, setup,
		"compare the topic's replicas; if none is intact, delete the topic, or name another one in the URI"}},
	{errOffset, verdict{changefeed.CodeTopic, false, passing,
		"if the records have expired, raise the topic's retention.ms and retention.bytes"}},
	{errTruncated, verdict{changefeed.CodeTopic, false, passing,
		"read it again; to prevent this, set unclean.leader.election.enable=false and min.insync.replicas=2"}},
	{errReadQuota, verdict{changefeed.CodeBrokerThrottled, false, passing,
		actionQuota + ": consumer_byte_rate, request_percentage. A record batch must fit into ten seconds of it"}},
	{errNoPartition, verdict{changefeed.CodeTopic, false, setup, actionTopic}},
	{errNoTopic, verdict{changefeed.CodeTopic, false, passing, actionTopic}},
}

// judge returns the verdict on a request's error.
func judge(err error) verdict {
	if already, ok := errors.AsType[*changefeed.Error](err); ok {
		return verdict{already.Code, false, passing, already.Action}
	}
	if v, ok := judgeLogin(err); ok {
		return v
	}
	if refused, ok := errors.AsType[kafkago.Error](err); ok {
		return cmp.Or(verdicts[refused], verdict{changefeed.CodeInternal, false, passing, actionBug})
	}
	for _, own := range ownVerdicts {
		if errors.Is(err, own.err) {
			return own.verdict
		}
	}
	if answerOverdue(err) {
		return brokerSlow
	}
	return brokerDown
}

// judgeLogin returns the verdict on an error of TLS, SASL or the token endpoint. ok is false for other errors.
func judgeLogin(err error) (v verdict, ok bool) {
	noToken, _ := errors.AsType[*tokenError](err)
	_, ok = errors.AsType[*authError](err)
	_, refused := errors.AsType[kafkago.Error](err)
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	switch v = wrongLogin; {
	case noToken != nil && noToken.temporary:
		return verdict{v.code, true, passing, actionToken}, true
	case noToken != nil:
		return verdict{v.code, false, setupAtFirst, actionToken}, true
	case untrusted:
		v.action = "name the brokers' certificate authority with ca=FILE, and check server-name"
	case !refused:
		v.cause = setupAtFirst
	}
	return v, ok
}

// answerOverdue reports whether a connected broker doesn't answer. It returns false if the broker
// can't be reached.
func answerOverdue(err error) bool {
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
		return false
	}
	return errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, context.DeadlineExceeded)
}

// problem returns the error that the operator reads.
func problem(err error, format string, args ...any) *changefeed.Error {
	if already, ok := errors.AsType[*changefeed.Error](err); ok {
		return already
	}
	v := judge(err)
	stage := changefeed.StageBroker
	switch v.code {
	case changefeed.CodeTopic, changefeed.CodeCorrupt, changefeed.CodeSinkConfig, changefeed.CodeFenced, changefeed.CodeMessageTooLarge, changefeed.CodeInternal:
		stage = changefeed.StageSink
	case changefeed.CodeBrokerThrottled:
		stage = changefeed.StageQuota
	}
	return &changefeed.Error{
		Stage: stage, Code: v.code, Final: v.cause == hopeless, What: fmt.Sprintf(format, args...), Action: v.action,
		Err: err,
	}
}
