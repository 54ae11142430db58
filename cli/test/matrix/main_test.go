package matrix

import (
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
)

func TestMain(m *testing.M) {
	testkit.MostlyWaiting()
	m.Run()
}
