package uploads

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// inspect does what the page does, with pairs of a name and a content.
func inspect(t *testing.T, files ...[2]string) (api.Inspection, error) {
	const mostCalls = 10

	request := api.NewInspection{WholeFolder: len(files) > 1}
	for _, f := range files {
		request.Files = append(request.Files, api.InspectedFile{Name: f[0], Size: int64(len(f[1]))})
	}

	for range mostCalls {
		answer, err := InspectImage(t.Context(), "", request)
		if len(answer.Needs) == 0 {
			return answer, err
		}

		for _, need := range answer.Needs {
			data := files[need.File][1][need.Offset:][:need.Length]
			part := api.InspectedPart{Offset: need.Offset, Data: []byte(data)}
			request.Files[need.File].Parts = append(request.Files[need.File].Parts, part)
		}
	}

	t.Fatalf("the node still needs parts after %d calls, want an answer", mostCalls)

	return api.Inspection{}, nil
}

func TestFlatExtentNeedsItsFolderAndIsJudgedByItsDescriptor(t *testing.T) {
	flat := [2]string{"web-flat.vmdk", string(make([]byte, 4096)) + "EFI PART" + string(make([]byte, 4088))}
	descriptor := "# Disk DescriptorFile\nRW 16 VMFS \"web-flat.vmdk\"\n"

	for want, files := range map[string][][2]string{
		"[]":              {flat, {"web.vmdk", descriptor}},
		"[hidden-folder]": {flat},
		"[encrypted]":     {flat, {"web.vmdk", descriptor + "encryptionKeys=\"key\"\n"}},
		"[wrong-size]":    {flat, {"web.vmdk", strings.Replace(descriptor, "16", "32", 1)}},
	} {
		answer, err := inspect(t, files...)

		var kinds []string
		for _, o := range answer.Objections {
			kinds = append(kinds, o.Kind)
		}

		if err != nil || fmt.Sprint(kinds) != want || answer.Logical != 4096 {
			t.Errorf("got %+v and %v, want the objections %s, and sectors of 4096 bytes", answer, err, want)
		}
	}
}

func TestInspectionRefusesWhatItCannotJudge(t *testing.T) {
	var crowded [][2]string
	for i := range 2000 {
		crowded = append(crowded, [2]string{fmt.Sprint(i), strings.Repeat("\x01", 512)})
	}

	for name, files := range map[string][][2]string{"no file": nil, "a path": {{"a/b", "x"}}, "too many": crowded} {
		_, err := inspect(t, files...)
		if !errors.Is(err, api.ErrInvalid) {
			t.Errorf("%s: got %v, want %v", name, err, api.ErrInvalid)
		}
	}
}
