package guestfiles

import (
	"errors"
	"testing"
)

func TestDiskWithAPasswordIsRefusedWithoutRepeatingIt(t *testing.T) {
	for _, login := range []string{"anna:horse", "anna:horse#1", "anna:horse/1", "anna:12#horse", "anna:12/horse",
		"anna%horse", "anna%horse/1"} {
		_, err := parseDisk("iscsi://" + login + "@nas.lan/iqn.2000-01.com.example:t/0")
		if !errors.Is(err, errDiskLogin) {
			t.Errorf("%s: got %v, want %v", login, err, errDiskLogin)
		}
	}
}
