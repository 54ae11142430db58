package command

// Publication is a message that a script publishes. It is sent when the script's changes are
// committed.
type Publication struct {
	Sharded          bool // SPUBLISH
	Channel, Message []byte
	Loss             Loss
}

// Loss says how much of a Publication is missing. Its subscribers are disconnected instead of getting it. The numbers
// are in the log, and are sent between nodes.
type Loss uint8

const (
	// NoLoss means that the message can be sent.
	NoLoss Loss = 0
	// MessageLost means that only the channel is known, or that the script may not have taken effect.
	MessageLost Loss = 1
	// ChannelsLost stands for messages to any channels of the namespace.
	ChannelsLost Loss = 2
)

// WithoutMessages returns the losses of some publications.
func WithoutMessages(published []Publication) (lost []Publication) {
	for _, p := range published {
		lost = append(lost, Publication{Sharded: p.Sharded, Channel: p.Channel, Loss: MessageLost})
	}
	return lost
}

const (
	listening  = PubSub | NoScript | Loading | Stale
	publishing = PubSub | Loading | Stale | Fast | Write | MayWrite
	// channelAccess marks arguments that are described like keys, but name channels.
	channelAccess = "not_key"
)

var pubsubCategories = []string{"pubsub"}

// pubsubs are the commands about channels. The front end answers them.
var pubsubs = []*Spec{
	{Name: "subscribe", Syntax: "channel...",
		Arity: -2, Flags: listening, Scope: ScopeConnection, Categories: pubsubCategories,
		Summary: "Subscribes to channels.", Since: "2.0.0", Group: "pubsub", Complexity: "O(N), N being the number of channels"},
	{Name: "unsubscribe", Syntax: "[channel...]",
		Arity: -1, Flags: listening, Scope: ScopeConnection, Categories: pubsubCategories,
		Summary: "Ends the subscription to some or all channels.", Since: "2.0.0", Group: "pubsub", Complexity: "O(N), N being the number of channels"},
	{Name: "psubscribe", Syntax: "pattern=(pattern)...",
		Arity: -2, Flags: listening, Scope: ScopeConnection, Categories: pubsubCategories,
		Summary: "Subscribes to the channels that match patterns.", Since: "2.0.0", Group: "pubsub", Complexity: "O(N), N being the number of patterns"},
	{Name: "punsubscribe", Syntax: "[pattern...]",
		Arity: -1, Flags: listening, Scope: ScopeConnection, Categories: pubsubCategories,
		Summary: "Ends the subscription to some or all patterns.", Since: "2.0.0", Group: "pubsub", Complexity: "O(N), N being the number of patterns"},
	{Name: "publish", Syntax: "channel message",
		Arity: 3, Flags: publishing, Scope: ScopeConnection, Categories: pubsubCategories,
		Summary: "Sends a message to the subscribers of a channel.", Since: "2.0.0", Group: "pubsub", Complexity: "O(N+M), N being the number of subscribers to the channel, M that of all patterns"},
	{Name: "ssubscribe", Syntax: "shardchannel...",
		Arity: -2, Flags: listening, FirstKey: 1, LastKey: -1, KeyStep: 1, KeyAccess: channelAccess, Scope: ScopeConnection, Categories: pubsubCategories,
		Summary: "Subscribes to shard channels.", Since: "7.0.0", Group: "pubsub", Complexity: "O(N), N being the number of channels"},
	{Name: "sunsubscribe", Syntax: "[shardchannel...]",
		Arity: -1, Flags: listening, FirstKey: 1, LastKey: -1, KeyStep: 1, KeyAccess: channelAccess, Scope: ScopeConnection, Categories: pubsubCategories,
		Summary: "Ends the subscription to some or all shard channels.", Since: "7.0.0", Group: "pubsub", Complexity: "O(N), N being the number of channels"},
	{Name: "spublish", Syntax: "shardchannel message",
		Arity: 3, Flags: publishing, FirstKey: 1, LastKey: 1, KeyStep: 1, KeyAccess: channelAccess, Scope: ScopeConnection, Categories: pubsubCategories,
		Summary: "Sends a message to the subscribers of a shard channel.", Since: "7.0.0", Group: "pubsub", Complexity: "O(N), N being the number of subscribers to the channel"},
	{Name: "pubsub", Arity: -2, Scope: ScopeConnection,
		Summary: "Commands about channels.", Since: "2.8.0", Group: "pubsub", Complexity: "Depends on subcommand.", Subcommands: []*Spec{
			pubsubInfo("channels", "[pattern]", "Lists the channels with subscribers.", "2.8.0", "O(N), N being the number of channels"),
			pubsubInfo("numsub", "[channel...]", "Counts the subscribers of channels.", "2.8.0", "O(N), N being the number of channels"),
			{Name: "pubsub|numpat", Arity: 2, Flags: PubSub | Loading | Stale, Scope: ScopeConnection, Categories: pubsubCategories,
				Summary: "Counts the patterns with subscribers.", Since: "2.8.0", Group: "pubsub", Complexity: "O(1)"},
			pubsubInfo("shardchannels", "[pattern]", "Lists the shard channels with subscribers.", "7.0.0", "O(N), N being the number of shard channels"),
			pubsubInfo("shardnumsub", "[shardchannel...]", "Counts the subscribers of shard channels.", "7.0.0", "O(N), N being the number of shard channels"),
			{Name: "pubsub|help", Arity: 2, Flags: Loading | Stale, Scope: ScopeConnection,
				Summary: "Lists the subcommands.", Since: "6.2.0", Group: "pubsub", Complexity: "O(1)"},
		}},
}

func pubsubInfo(name, syntax, summary, since, complexity string) *Spec {
	return &Spec{
		Name: "pubsub|" + name, Syntax: syntax, Arity: -2, Flags: PubSub | Loading | Stale, Scope: ScopeConnection, Categories: pubsubCategories,
		Summary: summary, Since: since, Group: "pubsub", Complexity: complexity,
	}
}
