package bytesize

import "testing"

func TestText(t *testing.T) {
	for n, want := range map[uint64]string{
		0: "0 B", 1023: "1023 B", 1024: "1 KiB", 1536: "1.5 KiB", 200<<20 + 99: "200 MiB", 3 << 40: "3 TiB",
		5000 << 40: "4.9 PiB", 1 << 63: "8192 PiB",
	} {
		if got := Text(n); got != want {
			t.Errorf("%d: got %s, want %s", n, got, want)
		}
	}
}

func TestParse(t *testing.T) {
	for text, want := range map[string]int64{
		"7": 7, "4KiB": 4096, " 2 MB ": 2e6, "1TiB": 1 << 40, "": -1, "-1": -1, "9000000TiB": -1,
		"10M": 1e7, "10mb": 1e7, "1.5GiB": 3 << 29, "2Gi": 2 << 30, "0.0001K": 1, "010": 10, "+7B": 7,
		"9223372036854775807": 1<<63 - 1, "1.5": -1, "1,5M": -1, "1iB": -1, "1e3": -1, "M": -1,
	} {
		if got, err := Parse(text); (err != nil) != (want < 0) || err == nil && got != want {
			t.Errorf("%q: got %d and %v, want %d", text, got, err, want)
		}
	}
}
