//go:build !amd64 || purego

package multisha

func available() []kernel { return nil }

func choose() kernel { return kernel{} }

func (kernel) compress(*laneState, *byte, *[maxLanes]uint32) {
	panic("multisha: this build has no kernel")
}
