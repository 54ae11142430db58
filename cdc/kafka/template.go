package kafka

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"

	"github.com/zankv/zankv/cdc/changefeed"
)

// DefaultTemplate is the topic's name if the URI has none.
const DefaultTemplate = changefeed.DefaultTopic

// maxTopic is the length of the longest name that Kafka allows.
const maxTopic = 249

// topicPattern matches the names that Kafka allows.
var (
	topicPattern = regexp.MustCompile(`^[a-zA-Z0-9._-]+$`)
	placeholder  = regexp.MustCompile(`\{[^{}]*\}`)
)

// validateTemplate returns an error if a template is wrong for any values of its placeholders.
func validateTemplate(template string) error {
	for _, p := range placeholder.FindAllString(template, -1) {
		if p != "{cluster}" && p != "{namespace}" && p != tablePlaceholder {
			return fmt.Errorf("kafka: topic %q: unknown placeholder %s: want {cluster}, {namespace} or {table}", template, p)
		}
	}
	return validateTopic(placeholder.ReplaceAllString(template, "x"))
}

// validateTopic returns an error if Kafka wouldn't accept a name.
func validateTopic(name string) error {
	switch {
	case name == "." || name == "..":
		return fmt.Errorf("kafka: topic %q: Kafka has no topic of that name", name)
	case len(name) > maxTopic:
		return fmt.Errorf("kafka: topic %.40q… of %d characters: Kafka takes %d", name, len(name), maxTopic)
	case !topicPattern.MatchString(name):
		return fmt.Errorf("kafka: topic %q: Kafka takes letters, digits, dots, _ and - in a name", name)
	}
	return nil
}

// tablePlaceholder asks for a topic for each table.
const tablePlaceholder = "{table}"

func (c *Config) byTable() bool { return strings.Contains(c.Template, tablePlaceholder) }

// tableTopic fills in the template for a table; nil stands for keys without one. Everything but
// letters, digits and - becomes _, because Kafka refuses some names and takes a.b and a_b for the
// same one. A long name is cut. Tables may share a topic then, but their keys differ.
func (c *Config) tableTopic(cluster, namespace string, table []byte) string {
	name := strings.Map(func(r rune) rune {
		if r == '-' || r >= '0' && r <= '9' || r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' {
			return r
		}
		return '_'
	}, string(table))
	name = cmp.Or(name, "_")
	name = strings.NewReplacer("{cluster}", cluster, "{namespace}", namespace, tablePlaceholder, name).Replace(c.Template)
	return name[:min(len(name), maxTopic)]
}

// Topic fills in the template. A template with {table} has no single topic.
func (c *Config) Topic(cluster, namespace string) (string, error) {
	if c.byTable() {
		return "", fmt.Errorf("kafka: topic %s: want the topic of one table", c.Template)
	}
	name := strings.NewReplacer("{cluster}", cluster, "{namespace}", namespace).Replace(c.Template)
	if err := validateTopic(name); err != nil {
		return "", fmt.Errorf("%w (from %s with cluster %q and namespace %q)", err, c.Template, cluster, namespace)
	}
	return name, nil
}
