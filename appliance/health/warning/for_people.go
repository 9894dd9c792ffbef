package warning

import (
	"strings"
	"sync"
)

// The rows speak of guests. This file has the words for a share that holds people's files instead.

// wordsForPeople replaces whole phrases, so that a share may be named "guests". A test finds the phrases that it lacks.
var wordsForPeople = sync.OnceValue(func() *strings.Replacer {
	return strings.NewReplacer(
		whenShareFull, "When the share is full, people cannot save files, and may lose the one that they save.",
		"Guests whose disks have such a lock cannot start", "People cannot use the files that have such a lock",
		"The guest's I/O waits until its disk is", "People have to wait until the share is",
		"The guest sees an earlier state of its disk, and its file systems",
		"People see an earlier state, and their files",
		"The guest cannot use this disk", "People cannot use this share",
		"The guest gets I/O errors when it reads that data, and its", "People cannot read that data, and the",
		"The guest reads", "People read",
		"This guest cannot", "This share cannot",
		"Guests and users get", "People get",
		"Guests on that host cannot use their disks", "People on that host cannot use their files",
		"Guests need not be stopped", "People can go on working",
		"Stop the guests that use", "Ask people to stop using",
		"in the guest whether its files are intact, because an update or fstrim",
		"whether its files are intact, because a large copy",
		"whether its guest was", "whether its users were",
		"stop its guest and", "disconnect its clients and",
		"the files of its guest", "people's files",
		"let the guest write on", "let people write on",
		"no guest can use", "nobody can use",
		"At the limit, guests get", "At the limit, the share gets",
		stopsNone, "This does not stop people's work. ",
	)
})

// ForPeople returns the warning in the words for a share that holds people's files.
func (w Warning) ForPeople() Warning {
	w.isForPeople = true
	w.Text, w.Brief.Do = w.reworded(w.Text), w.reworded(w.Brief.Do)

	if w.Remedy != nil {
		remedy := *w.Remedy
		remedy.Effect = w.reworded(remedy.Effect)
		w.Remedy = &remedy
	}

	return w
}

// Effect returns what the warning means for guests, or for the people who use a share.
func (w Warning) Effect() string { return w.reworded(w.Kind.Effect()) }

func (w Warning) reworded(text string) string {
	if !w.isForPeople {
		return text
	}

	return wordsForPeople().Replace(text)
}
