package web

import "testing"

func TestMain(m *testing.M) {
	m.Run()
	endChromium()
}
