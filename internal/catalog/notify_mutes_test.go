package catalog

import (
	"testing"
	"time"
)

func TestMuteEndsForGoodWhenItsAlarmGetsWorse(t *testing.T) {
	now := time.Now()

	for severity, left := range map[int]int{1: 1, 2: 0} {
		alarm := Alarm{Kind: "disk-worn", Subject: "a", Severity: severity}
		mutes := map[string]Mute{alarm.Key(): {Severity: 1, Until: now.Add(time.Hour)}, "ended": {}}

		st, err := (&State{Upgraded: Version}).After(now, SetMutes{mutes}, SetAlarms{Begin: []Alarm{alarm}})
		if err != nil {
			t.Fatal(err)
		}

		if len(st.Mutes) != left {
			t.Errorf("with the severity %d: expected %d mutes, got %v", severity, left, st.Mutes)
		}
	}
}
