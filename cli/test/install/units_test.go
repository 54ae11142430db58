package install

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
	_ "time/tzdata"
)

// unitSetting returns the words of all lines of a unit that set a key.
func unitSetting(t *testing.T, unit, key string) (words []string) {
	text := read(t, source(t, "deployments/packages/systemd"), unit)
	for _, m := range regexp.MustCompile(`(?m)^`+key+`=(.*)`).FindAllStringSubmatch(text, -1) {
		words = append(words, strings.Fields(m[1])...)
	}
	return words
}

func TestUnitsWaitForTheirMounts(t *testing.T) {
	units, err := filepath.Glob(source(t, "deployments/packages/systemd/*.service"))
	must(t, err)
	for _, path := range units {
		unit := filepath.Base(path)
		for key, parent := range map[string]string{"StateDirectory": "/var/lib/", "CacheDirectory": "/var/cache/", "ReadWritePaths": ""} {
			for _, word := range unitSetting(t, unit, key) {
				dir := parent + strings.TrimPrefix(word, "-")
				required := slices.ContainsFunc(unitSetting(t, unit, "RequiresMountsFor"), func(mount string) bool {
					return strings.HasPrefix(mount+"/", dir+"/")
				})
				if !required {
					t.Errorf("%s writes to %s, and doesn't wait for its mount", unit, dir)
				}
			}
		}
	}
}

func TestBackupTimeExistsEveryDay(t *testing.T) {
	clock := unitSetting(t, "zankv-backup@.timer", "OnCalendar")[1]
	for _, name := range []string{"Europe/Berlin", "Europe/London", "Europe/Athens", "America/New_York", "Pacific/Chatham"} {
		zone, err := time.LoadLocation(name)
		must(t, err)
		seen := 0
		year := time.Date(2027, 1, 1, 0, 0, 0, 0, zone)
		for at := year; at.Year() == year.Year(); at = at.Add(15 * time.Minute) {
			if at.Format("15:04") == clock {
				if seen++; seen != at.YearDay() {
					t.Fatalf("in %s, %s is skipped or repeated by %s", name, clock, at)
				}
			}
		}
		if seen == 0 {
			t.Fatalf("%q is no quarter of an hour", clock)
		}
	}
}
