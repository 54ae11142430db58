package changefeed

// Room is a link's answer to whether its namespace may grow. No node can ask a syncer, so the answer is part of
// the progress. The zero Room has no limit.
type Room struct {
	// Limit says why the link can't take more than Partitions, and Remedy what to do.
	Partitions uint32 `json:"partitions,omitempty"`
	Limit      string `json:"limit,omitempty"`
	Remedy     string `json:"remedy,omitempty"`
}
