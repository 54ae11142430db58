package failback

import (
	"errors"
	"fmt"
	"strings"

	"github.com/zankv/zankv/cli/internal/failure"
)

// question is a refusal that an option answers.
type question struct{ flag, answers, text string }

// questions are those that a run has found so far. Asking all at once saves the operator further runs.
type questions []question

func ask(flag, answers, format string, args ...any) error {
	return questions{{flag, answers, fmt.Sprintf(format, args...)}}
}

func (qs questions) Error() string { return qs.failure().Error() }

// collect takes the questions of an error, and returns any other error.
func (qs *questions) collect(err error) error {
	more, asks := errors.AsType[questions](err)
	if !asks {
		return err
	}
	*qs = append(*qs, more...)
	return nil
}

// err returns nil if there are none.
func (qs questions) err() error {
	if len(qs) == 0 {
		return nil
	}
	return qs
}

func (qs questions) failure() *failure.Failure {
	var texts, answers []string
	for i, q := range qs {
		number := ""
		if len(qs) > 1 {
			number = fmt.Sprintf("(%d) ", i+1)
		}
		texts, answers = append(texts, number+q.text), append(answers, number+q.answers)
	}
	return failure.New(failure.Refused, strings.Join(answers, ". "), "%s", strings.Join(texts, "; "))
}
