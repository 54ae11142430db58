package changefeed

import "fmt"

// Code names the cause of a problem. The codes are stable, because scripts and alert rules depend
// on them.
type Code string

const (
	CodeNoOwner         Code = "no-owner"
	CodeSourceDown      Code = "source-unreachable" // no replica serves the feed
	CodeSourceSlow      Code = "source-slow"        // the feed has more, but delivers it slowly
	CodeLineSlow        Code = "line-slow"          // both ends of a link wait for the network between them
	CodeHistory         Code = "history-mismatch"   // the position belongs to another history
	CodeLogCompacted    Code = "log-compacted"      // the log no longer has the next events
	CodeGap             Code = "gap"                // the sink lacks events that the log has dropped
	CodePlaceAtRisk     Code = "place-at-risk"      // the log will soon drop the next events
	CodeDecode          Code = "decode"             // filtering and encoding take most of the time
	CodeCorrupt         Code = "corrupt"            // the data read is damaged
	CodeBudget          Code = "byte-budget"        // the process's byte budget is used up
	CodeBandwidth       Code = "bandwidth"          // the definition's limit holds it back
	CodeBrokerDown      Code = "broker-down"        // no connection
	CodeBrokerSlow      Code = "broker-slow"        // it answers, but slowly
	CodeBrokerThrottled Code = "broker-quota"       // it throttles
	CodeBrokerStorage   Code = "broker-storage"     // it can't write: disk, not enough replicas in sync
	CodeBrokerAuth      Code = "broker-auth"        // it refuses the credentials or the request
	CodeTopic           Code = "topic"              // missing, or with wrong settings
	CodeMessageTooLarge Code = "message-too-large"  // the broker accepts less than its settings say
	CodeFenced          Code = "fenced"             // another owner took over
	CodeSinkConfig      Code = "sink-config"        // the URI or its target is wrong
	CodeSinkUnfit       Code = "sink-unfit"         // the server would lose or repeat changes
	CodeSinkStorage     Code = "sink-storage"       // files can't be written
	CodeSinkDiverged    Code = "sink-diverged"      // the sink holds data from another writer
	CodeSinkBehind      Code = "sink-behind"        // the sink lost events that it had acknowledged
	CodeSinkSlow        Code = "sink-slow"          // a sink other than a broker can't keep up
	CodeTargetDown      Code = "target-unreachable" // no node answers, or no leader there
	CodeTargetOverload  Code = "target-overload"    // it has no room for more at the moment
	CodeTargetWaits     Code = "target-waits"       // a third cluster's change must arrive first
	CodeTargetGap       Code = "target-gap"         // the events don't continue its position
	CodeTargetConfig    Code = "target-config"      // no such partition, or it is the source itself
	CodeTargetRefused   Code = "target-refused"     // it refuses a request as invalid
	CodeNeedsSync       Code = "needs-sync"         // its position is unusable: it gets a full sync
	CodeLinkHeld        Code = "link-held"          // the source has taken back a full sync
	CodeClock           Code = "clock-offset"       // the source's clock is too far ahead
	CodeRegistry        Code = "registry"           // etcd can't be reached
	CodeDefinition      Code = "definition"         // the definition makes no sense
	CodeInternal        Code = "internal"           // a bug
)

// Error is a failure of a changefeed together with its cause.
type Error struct {
	Stage Stage
	Code  Code
	// Final says that a retry won't help before somebody acts.
	Final bool
	// What says what happened and to what. Action says what to do.
	What, Action string
	Err          error
}

func (e *Error) Error() string {
	if e.Err != nil {
		return fmt.Sprintf("%s: %v", e.What, e.Err)
	}
	return e.What
}

// Unwrap returns the underlying error.
func (e *Error) Unwrap() error { return e.Err }
