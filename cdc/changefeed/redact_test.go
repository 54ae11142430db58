package changefeed

import "testing"

func TestListedURI(t *testing.T) {
	for uri, want := range map[string]string{
		"":                             "",
		"https://h/services/T0/SECRET": "https://h/…",
		"HTTPS://u:SECRET@h:1/":        "HTTPS://…@h:1/",
		"http://h?SECRET&k=SECRET&zankv-token-file=/f&zankv-format=array": "http://h?…&k=…&zankv-token-file=/f&zankv-format=array",
		"kafka://h:1,i:1/t?user=u&password-env=P&sasl.Password=SECRET":    "kafka://h:1,i:1/t?user=u&password-env=P&sasl.Password=…",
		"s3://b/p?region=r&access_key=SECRET":                             "s3://b/p?region=r&access_key=…",
		"file:///a@b/c?keep-age=1h":                                       "file:///a@b/c?keep-age=1h",
	} {
		if got := ListedURI(uri); got != want {
			t.Errorf("%s: got %s, want %s", uri, got, want)
		}
	}
	if got := ShownURI("https://h/SECRET?SECRET"); got != "https://h/…?…" {
		t.Errorf("ShownURI: got %s", got)
	}
}
