package pools

import (
	"encoding/json"
	"math/bits"
	"path/filepath"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/ownfile"
)

// placesFile has all that listFile has, so it serves as its copy if the two differ in one bit. If they differ in more,
// an older release may have changed listFile alone.

// namesFromPlaces returns the content of listFile according to placesFile, if just one bit of that differs.
func namesFromPlaces(dir string) (names map[string]ids.Pool, ok bool) {
	var places poolList
	stored, err := ownfile.ReadFile(filepath.Join(dir, listFile))
	if err != nil || readJSON(filepath.Join(dir, placesFile), &places) != nil {
		return nil, false
	}

	expected, err := json.Marshal(places.byName())
	if err != nil || len(expected) != len(stored) {
		return nil, false
	}

	differing := 0
	for i := range stored {
		differing += bits.OnesCount8(stored[i] ^ expected[i])
	}

	return places.byName(), differing == 1
}

// correctBitFlip rewrites listFile if it has a flipped bit. That is so if it is unreadable, or if the pools themselves
// are where placesFile says, and otherwise the bit may be in placesFile.
func (p *Pools) correctBitFlip() error {
	names, ok := namesFromPlaces(p.dir)
	if !ok {
		return nil
	}

	var listed map[string]ids.Pool
	isReadable := readJSON(filepath.Join(p.dir, listFile), &listed) == nil

	for name, id := range names {
		if isReadable && listed[name] != id && p.probePaths([]string{name})[0].found.Pool != id {
			return nil
		}
	}

	p.log.Warn("a bit of the list of pools has flipped, and is corrected; the system disk may be failing")

	content, err := json.Marshal(names)
	if err != nil {
		return err
	}

	return ownfile.ReplaceInOwnDir(filepath.Join(p.dir, listFile), content)
}
