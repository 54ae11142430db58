package kafka

import (
	"fmt"

	"github.com/zankv/zankv/cdc/changefeed"
)

// unfit returns why a compacted topic can't hold a changefeed; nil if it can. Compaction keeps the
// last record of each key. For a collection that record has only the last change, not the whole
// value.
func unfit(spec *changefeed.Spec, topic string) *changefeed.Error {
	if spec.Records == changefeed.States || !spec.Filter.Collections() {
		return nil
	}
	return &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeTopic, Final: true,
		What: fmt.Sprintf("topic %s is compacted (cleanup.policy=compact), and the changefeed carries changes of hashes, lists, sets and other collections: "+
			"compaction keeps the last change of a key, which isn't its whole value", topic),
		Action: "Use state records (--records state), a topic without compaction (cleanup.policy=delete), or " +
			"strings only: --op set,setvalue,del,expire,expireat,persist,range."}
}

// CheckSpec checks a definition's topic without connecting. It is stricter with a new definition,
// whose Generation is 0. Errors are *changefeed.Error.
func CheckSpec(spec *changefeed.Spec, cluster string) error {
	c, err := ParseURI(spec.SinkURI)
	switch {
	case err != nil:
	case c.byTable():
		err = validateTopic(c.tableTopic(cluster, spec.Namespace, nil))
	default:
		_, err = c.Topic(cluster, spec.Namespace)
	}
	if err != nil {
		return misconfigured(err)
	}
	if spec.Generation == 0 {
		return CheckNew(spec, cluster)
	}
	return nil
}

// CheckNew returns a *changefeed.Error if a new definition would write collections into a compacted
// topic, as far as its URI shows; otherwise nil.
func CheckNew(spec *changefeed.Spec, cluster string) error {
	c, err := ParseURI(spec.SinkURI)
	if err != nil || !hasCompact(c.TopicConfig[configCleanup]) || c.byTable() {
		return err
	}
	topic, err := c.Topic(cluster, spec.Namespace)
	if err != nil {
		return err
	}
	if e := unfit(spec, topic); e != nil {
		return e
	}
	return nil
}

// checkCompacted refuses to begin a stream in a compacted topic that can't hold it. An existing stream
// continues with a warning: an earlier release began it, or the topic's policy was changed.
func (s *stream) checkCompacted(t *changefeed.Target, end *tail) error {
	t.Meter.Doubt.Store(nil)
	if !s.encoder.compacted {
		return nil
	}
	e := unfit(t.Spec, s.topic)
	switch {
	case e == nil:
		return nil
	case !end.found && !end.expired && !end.relatives.ancestor:
		return e
	}
	t.Meter.Doubt.Store(e)
	return nil
}

// compactByDefault has new topics compacted, unless the URI names a policy or a retention. Retention would remove the
// only state record of a key that doesn't change.
func (c *Config) compactByDefault() {
	for _, name := range []string{configCleanup, "retention.ms", "retention.bytes"} {
		if _, named := c.TopicConfig[name]; named {
			return
		}
	}
	c.TopicConfig[configCleanup] = policyCompact
}
