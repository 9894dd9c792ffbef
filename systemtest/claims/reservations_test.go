package claims

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"

	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/internal/reservation"
	"github.com/pmsapp/pmsapp/replication/initiator"
)

// reserving says how the client of a volume uses SCSI reservations.
type reserving string

const (
	noReservation reserving = ""
	keyOnAllPaths reserving = "key-on-all-paths" // as mpathpersist registers it
	keyOnOnePath  reserving = "key-on-one-path"  // it has registered while the other nodes were off
	soleHolder    reserving = "sole-holder"      // it has keys on all paths, but the type admits only the holder
	unitReserved  reserving = "unit-reserved"    // by the command RESERVE
)

// addReservations lets about half of the iSCSI clients reserve their volumes. With good paths, they do so in a way that
// survives a failover.
func (s *shape) addReservations(r *rand.Rand, hasGoodPaths bool) {
	for i := range s.Volumes {
		v := &s.Volumes[i]

		switch {
		case v.Access.isMount() || r.IntN(2) == 0:
		case !hasGoodPaths || v.Access.isVirtual():
			v.Reserves = oneOf(r, keyOnAllPaths, keyOnOnePath, keyOnOnePath, soleHolder, unitReserved)
		case v.Access == multipath:
			v.Reserves = keyOnAllPaths
		}
	}
}

// A commander sends a SCSI command on one path, and returns an error unless it succeeds.
type commander func(ctx context.Context, cdb, data []byte) error

func commanderOfDisk(d *initiator.Disk) commander {
	return func(ctx context.Context, cdb, data []byte) error {
		_, err := d.Command(ctx, cdb, data, nil)
		return err
	}
}

// commanderOfSession repeats each command until it succeeds, as a kernel does after unit attentions and BUSY.
func commanderOfSession(s *initiator.Session, lun int) commander {
	return func(ctx context.Context, cdb, data []byte) error {
		return local.Wait(ctx, fmt.Sprintf("the command %x", cdb), local.Timeout, func(context.Context) (bool, error) {
			ended := make(chan struct{})
			c := &initiator.Command{LUN: initiator.LUN(lun), CDB: cdb, DataOut: data,
				Done: func(*initiator.Command) { close(ended) }}

			s.Submit(c)
			<-ended

			if c.Err != nil || c.Status != initiator.StatusGood {
				return false, errors.Join(c.Err, fmt.Errorf("status %#x, sense %x", c.Status, c.Sense))
			}

			return true, nil
		})
	}
}

// persist sends PERSISTENT RESERVE OUT with the key that all clients use.
func (send commander) persist(ctx context.Context, action reservation.Action, kind reservation.Type) error {
	const persistentReserveOut, key = 0x5f, 0xa1

	keys := make([]byte, 24)
	binary.BigEndian.PutUint64(keys, key)
	binary.BigEndian.PutUint64(keys[8:], key)

	return send(ctx, []byte{persistentReserveOut, byte(action), byte(kind), 8: byte(len(keys)), 9: 0}, keys)
}

// reserve makes the reservation of a client by its first path, which leads to the volume's server.
func (c *client) reserve(ctx context.Context, how reserving) error {
	const reserve6 = 0x16

	paths, kind := c.paths, reservation.WriteExclusiveRegistrants

	switch how {
	case noReservation:
		return nil
	case unitReserved:
		return paths[0](ctx, []byte{reserve6, 5: 0}, nil)
	case keyOnOnePath:
		paths = paths[:1]
	case soleHolder:
		kind = reservation.WriteExclusive
	}

	for _, path := range paths {
		if err := path.persist(ctx, reservation.RegisterIgnore, 0); err != nil {
			return err
		}
	}

	return paths[0].persist(ctx, reservation.Reserve, kind)
}

// clearReservations removes what the client of an earlier trial has left: RESERVE by a reset, and the rest by CLEAR.
func clearReservations(ctx context.Context, login initiator.Config, lun int) error {
	session, err := dial(ctx, login)
	if err != nil {
		return err
	}
	defer session.Logout(ctx)

	err = local.Wait(ctx, "a reset", local.Timeout, func(ctx context.Context) (bool, error) {
		err := session.LUReset(ctx, initiator.LUN(lun))
		return err == nil, err
	})
	if err != nil {
		return err
	}

	send := commanderOfSession(session, lun)
	if err := send.persist(ctx, reservation.RegisterIgnore, 0); err != nil {
		return err
	}

	return send.persist(ctx, reservation.Clear, 0)
}
