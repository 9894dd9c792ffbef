package users

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

const attacker = "192.0.2.1:1"

// TestAttempts: if one address tries passwords for one user all day, about two hundred of them are checked. Other
// addresses do not notice. After the wait that WaitFor returned, the next password is checked.
func TestAttempts(t *testing.T) {
	var a Attempts
	now, looked := time.Unix(1e9, 0), 0
	alert := map[Alert]int{}
	for i := range 24 * 60 * 60 {
		if a.WaitFor(fmt.Sprint("192.0.2.1:", i%60000), "boss", now) == 0 {
			looked++
			alert[a.AlertAfterFailure(attacker, "boss")]++
		}
		now = now.Add(time.Second)
	}
	if looked < 150 || looked > 300 || alert[AlertAddress] != 1 || alert[AlertUser] != 1 {
		t.Errorf("%d passwords were looked at, and that was told: %v", looked, alert)
	}
	if w := a.WaitFor("192.0.2.2:1", "boss", now); w != 0 {
		t.Errorf("the user himself, elsewhere, waits for %v", w)
	}
	w := a.WaitFor(attacker, "boss", now)
	if w == 0 || w > maxWaitAfterMany || a.WaitFor(attacker, "boss", now.Add(w)) != 0 {
		t.Errorf("who waits for %v as he is told is not looked at", w)
	}
	a.SucceededFor(attacker, "boss")
	if w := a.WaitFor(attacker, "boss", now); w != 0 {
		t.Errorf("%v after the right password", w)
	}
	if sourceNetwork("[2001:db8::1]:1") != sourceNetwork("[2001:db8::2]:1") ||
		sourceNetwork("[2001:db8:0:1::1]:1") == sourceNetwork("[2001:db8::1]:1") {
		t.Error("one IPv6 host is many")
	}
}

// TestRightOfAnother: a right password for one user does not erase the wrong ones that the same address tried for
// another.
func TestRightOfAnother(t *testing.T) {
	var a Attempts
	now, looked := time.Unix(1e9, 0), 0
	for i := range 1000 {
		user := "boss"
		if i%5 == 4 {
			user = "anna"
		}
		if a.WaitFor(attacker, user, now) != 0 {
			continue
		}
		if user == "anna" {
			a.SucceededFor(attacker, user)
		} else {
			looked++
		}
	}
	if looked > freeTries+1 {
		t.Errorf("%d wrong passwords were looked at in a moment", looked)
	}
}

// TestSharedAddress: a program that keeps using an old password locks out nobody else behind the same address.
func TestSharedAddress(t *testing.T) {
	var a Attempts
	now := time.Unix(1e9, 0)
	for i := range 24 * 36000 { // each round is a tenth of a second, all of them a day
		if i%5000 == 25 {
			if w := a.WaitFor("192.0.2.1:2", "anna", now); w != 0 {
				t.Fatalf("after %v the right password is not looked at for %v", now.Sub(time.Unix(1e9, 0)), w)
			}
			a.SucceededFor("192.0.2.1:2", "anna")
		}
		a.WaitFor(attacker, "bert", now)
		now = now.Add(100 * time.Millisecond)
	}
}

// TestManyAddresses: however many addresses try passwords for a user, an address that has tried none need not wait,
// one that has to wait still does, and people learn which user is attacked.
func TestManyAddresses(t *testing.T) {
	var a Attempts
	now, alert := time.Unix(1e9, 0), 0
	for range 2 * freeTries {
		a.WaitFor(attacker, "boss", now)
	}
	for i := range 2 * maxTracked {
		addr := fmt.Sprintf("[2001:db8:0:%x::1]:1", i)
		a.WaitFor(addr, "boss", now)
		if a.AlertAfterFailure(addr, "boss") == AlertUser {
			alert++
		}
		a.WaitFor(attacker, fmt.Sprint("nobody", i), now)
	}
	if w := a.WaitFor("192.0.2.9:1", "boss", now); w != 0 {
		t.Errorf("somebody who has never tried waits for %v", w)
	}
	if a.WaitFor(attacker, "boss", now) == 0 {
		t.Error("made-up names have it forget who is kept waiting")
	}
	if alert != 1 {
		t.Errorf("people were told %d times", alert)
	}
	if n := max(len(a.pairs), len(a.addresses), len(a.users)); n > maxTracked {
		t.Errorf("%d are remembered", n)
	}
}

// TestHashQueue: a caller that sends many passwords at once delays only itself.
func TestHashQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var turns HashQueue
		look := func(addr string) {
			end, err := turns.Take(t.Context(), addr)
			if err != nil {
				t.Error(err)
				return
			}
			defer end()
			time.Sleep(20 * time.Millisecond) // virtual time: about what a hash takes
		}
		began := time.Now()
		for range 1000 {
			go look(attacker)
		}
		synctest.Wait()
		look("192.0.2.2:1")
		if took := time.Since(began); took > 40*time.Millisecond {
			t.Errorf("somebody else waited for %v", took)
		}
		short, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := turns.Take(short, attacker); err == nil {
			t.Error("a thousand passwords of one address were looked at in a second")
		}
		time.Sleep(time.Minute)
		synctest.Wait()
		if len(turns.addresses) != 0 {
			t.Errorf("%d addresses are kept", len(turns.addresses))
		}
	})
}
