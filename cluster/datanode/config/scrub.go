package config

// ScrubConfig says how replicas are compared in the background.
type ScrubConfig struct {
	// ScrubSeconds is the time between two comparisons of a partition (default a day). With 0 the
	// node compares only on request.
	ScrubSeconds int64 `json:"scrub_seconds"`
	// ScrubBytesPerSecond bounds the pace of the comparisons that the node leads (default 16 MiB).
	ScrubBytesPerSecond int64 `json:"scrub_bytes_per_second"`
}

func defaultScrub() ScrubConfig {
	return ScrubConfig{ScrubSeconds: 86400, ScrubBytesPerSecond: 16 << 20}
}
