package configfile

import (
	"fmt"
	"regexp"

	"github.com/zankv/zankv/cluster/meta"
)

var rolePattern = regexp.MustCompile(`^` + meta.RoleLogSyncer + `[A-Za-z0-9_]{0,40}$`)

// ValidateLearnerRole returns an error if there is no such learner role.
func ValidateLearnerRole(role string) error {
	if role != "" && !rolePattern.MatchString(role) {
		return fmt.Errorf("learner_role %.80q: want %s, or a name that begins with it", role, meta.RoleLogSyncer)
	}
	return nil
}
