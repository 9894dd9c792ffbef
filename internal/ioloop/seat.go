package ioloop

import "golang.org/x/sys/unix"

// maxSeats is how many readers a loop has at most. It limits the time in which all of them go home.
const maxSeats = 512

// seat is the place of a Reader on a loop. Exactly one party sends the reader home: whoever vacates the seat while the
// reader waits, and otherwise the reader's step.
type seat struct {
	loop   *Loop
	reader *Reader
	socket *Socket
	fd     int    // it stays open until the seat is vacated
	step   func() // that of the reader; stored to avoid an allocation

	// Loop.mu guards these.
	waits    bool // no step of the reader is queued or running
	isVacant bool
}

// admit gives a seat to a reader that waits for a socket. It returns nil if there is none.
func (l *Loop) admit(r *Reader, socket *Socket, fd int) *seat {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.rests.Load() || len(l.seats) >= maxSeats || l.poller.add(fd, unix.EPOLLIN) != nil {
		return nil
	}
	s := &seat{loop: l, reader: r, socket: socket, fd: fd, step: r.step, waits: true}
	l.seats[int32(fd)] = s
	r.seat.Store(s)
	return s
}

// call queues the reader's step, because its socket can be read. s is nil if it was just vacated. Loop.mu is held.
func (s *seat) call() {
	if s != nil && s.waits {
		s.waits = false
		s.loop.push(s.step)
	}
}

// await ends the reader's step. It returns false if the seat was vacated meanwhile.
func (s *seat) await() bool {
	s.loop.mu.Lock()
	defer s.loop.mu.Unlock()
	s.waits = !s.isVacant
	return s.waits
}

// vacate takes the socket from the loop. It may be called more than once.
func (s *seat) vacate() {
	s.loop.mu.Lock()
	defer s.loop.mu.Unlock()
	s.vacateLocked()
}

func (s *seat) vacateLocked() {
	if s.isVacant {
		return
	}
	s.isVacant = true
	s.loop.poller.remove(s.fd)
	delete(s.loop.seats, int32(s.fd))
	if s.waits {
		s.reader.home <- struct{}{}
	}
}
