package uploads

import (
	"context"
	"errors"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/internal/diskprobe"
)

const (
	// maxInspectedBytes bounds the parts of an inspection, so that they fit into the body of a call in base64.
	maxInspectedBytes = 640 << 10
	// partCost is about what the JSON around a part counts against that bound.
	partCost = 32
	// maxFileName is the length of the longest name of a file on Windows, in bytes of UTF-8.
	maxFileName = 3 * 255
)

func (b *Backend) registerInspection(r *subject.Registry) {
	r.AddCalls(api.Bind(api.InspectImageEndpoint, InspectImage))
}

// InspectImage runs the rules of an import on the parts of files that a client has sent. If the rules have read
// anything else, their result is dropped, and the answer asks for these ranges.
func InspectImage(_ context.Context, _ string, n api.NewInspection) (api.Inspection, error) {
	if len(n.Files) == 0 {
		return api.Inspection{}, api.Errorf(api.ErrInvalid.In("files"), "", "files: name the disk image")
	}

	var missing missingParts
	var files []diskprobe.File

	for i, f := range n.Files {
		if f.Name == "" || len(f.Name) > maxFileName || strings.Contains(f.Name, "/") || f.Size < 0 {
			return api.Inspection{}, api.Errorf(api.ErrInvalid.In("files"), "",
				"files: %.80q needs a name without a folder, and a size", f.Name)
		}

		files = append(files, diskprobe.File{Name: f.Name, Size: f.Size, Content: newSentFile(i, f.Parts, &missing)})
	}

	// An unclear format is reported by its absence. The command says more, and has the flag that decides it.
	found, _ := diskprobe.Inspect(diskprobe.Source{File: files[0], Neighbours: files[1:], Force: n.Force,
		IsFolderHidden: !n.WholeFolder})

	switch {
	case missing.cost > maxInspectedBytes:
		return api.Inspection{}, api.Errorf(api.ErrInvalid.In("files"), "choose only the files of this guest, or "+
			"import the disk with pmsapp volume create --from", "there are too many files to inspect")
	case len(missing.ranges) > 0:
		return api.Inspection{Needs: missing.ranges}, nil
	}

	return showInspection(found), nil
}

func showInspection(found *diskprobe.Inspection) api.Inspection {
	out := api.Inspection{Format: string(found.Format), Logical: found.Sector}
	for _, line := range found.Lines() {
		out.Lines = append(out.Lines, api.InspectionLine(line))
	}

	for _, o := range found.Standing() {
		out.Objections = append(out.Objections, api.Objection{Kind: string(o.Kind), Fact: o.Fact, Advice: o.Advice})
	}

	if found.Format == diskprobe.Raw && len(out.Objections) == 0 {
		out.Caveats = found.Caveats(found.Sector)
	}

	return out
}

// missingParts collects the ranges that the next call has to bring.
type missingParts struct {
	ranges []api.NeededRange
	cost   int64 // of all parts in that call
}

// sentFile is a file of which a client has sent some parts. The rules read the same ranges each time, so a part serves
// exactly one range.
type sentFile struct {
	index   int
	parts   map[api.Range][]byte // nil for a range that is missing, and was noted
	missing *missingParts
}

func newSentFile(index int, parts []api.InspectedPart, missing *missingParts) sentFile {
	f := sentFile{index: index, parts: map[api.Range][]byte{}, missing: missing}
	for _, p := range parts {
		f.parts[api.Range{Offset: p.Offset, Length: int64(len(p.Data))}] = p.Data
		missing.cost += int64(len(p.Data)) + partCost
	}

	return f
}

var errNotSent = errors.New("the client has not sent these bytes")

func (f sentFile) ReadAt(b []byte, off int64) (int, error) {
	wanted := api.Range{Offset: off, Length: int64(len(b))}

	data, isKnown := f.parts[wanted]
	if !isKnown {
		f.parts[wanted] = nil
		f.missing.ranges = append(f.missing.ranges, api.NeededRange{File: f.index, Range: wanted})
		f.missing.cost += wanted.Length + partCost
	}

	if data == nil {
		return 0, errNotSent
	}

	return copy(b, data), nil
}
