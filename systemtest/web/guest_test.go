package web

import (
	"bytes"
	"fmt"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/replication/initiator"
)

// erpDisk is the name of a disk of the guest erp.
func erpDisk(i int) string { return fmt.Sprint("pms-vm-104-disk-", i) }

// busyGuest makes the guest erp with two disks, and lets it write. It returns the open disks.
func (w crowd) busyGuest() (disks []*initiator.Disk) {
	w.t.Helper()
	for i := range 2 {
		_, err := w.Client().CreateVolume(w.t.Context(), api.NewVolume{Name: erpDisk(i), Size: 4 << 20, Replicas: 1,
			Labels: map[string]string{api.GuestLabel: "104 (erp)"},
			Export: &api.NewExport{Initiators: []string{"iqn.2026-11.test:host"}}})
		w.Must(err)
		disks = append(disks, host(w.t, w.Cluster, erpDisk(i)))
	}
	w.fill(disks, "good")
	return disks
}

// block returns what fill writes.
func block(word string) []byte { return bytes.Repeat([]byte(word), 1<<20/len(word)) }

func (w crowd) fill(disks []*initiator.Disk, word string) {
	w.t.Helper()
	for _, d := range disks {
		w.Must(d.WriteAt(w.t.Context(), block(word), 0))
	}
}

// slowNight finds the guest that was busy in the last day: in the overview's history, and by sorting the list.
func (w crowd) slowNight() {
	w.t.Helper()
	w.hasWrites(erpDisk(1))
	w.press("Overview")
	w.press("Day")
	w.sees("It was slowest on ", "The busiest volume then was ")
	w.press("Volumes")
	w.until("choosing the day", `(e => e && (e.value = 'day', e.dispatchEvent(new Event('change'))))(
		document.querySelector('[aria-label="Time range of the load"]'))`)
	w.press("Load")
	w.leaves(func() { w.until("reloading", `(location.reload(), true)`) })
	w.firstLine("erp")
	w.until("the view in the address", `location.hash === '#/volumes?load=day&sort=-load'`)
	w.press("erp")
	w.sees("Proxmox guest 104. ", erpDisk(0), erpDisk(1), "It was slowest on ")
	w.until("answering as if one disk had stood still", `(real => window.fetch = async (path, options) => {
		const r = await real(path, options)
		if (!path.includes(%q) || !r.ok) return r
		const h = await r.json()
		return Response.json({...h, points: h.points.map(p => ({...p, standstill: 32}))})
	})(fetch) && true`, erpDisk(1)+"/history?range=week")
	w.press("Week")
	w.press("Show the pause")
	w.sees("The longest I/O pause was 32", "I/O paused for 32")
	w.look("standstill")
}

// guestRollsBack makes a snapshot of both disks on the guest's page, and restores them. As long as the guest has one of
// them open, none may be touched.
func (w crowd) guestRollsBack(disks []*initiator.Disk) {
	w.t.Helper()
	ctx, client := w.t.Context(), w.Client()
	w.press("Snapshot all disks…")
	w.types("Name", "before-update")
	w.press("Create snapshot")
	w.sees("all 2")
	w.call("POST", "/v1/snapshots", `{"volumes":["`+erpDisk(0)+`"],"name":"of-proxmox"}`)
	w.sees("Roll back in Proxmox")
	w.look("guest")
	w.press("Get files…")
	w.sees("Get files from the snapshot ", "pmsapp-guests files 104 --snapshot ", " get /PATH --to /root")
	w.closes("Close")
	w.fill(disks, "bad!")
	disks[0].Close()

	w.press("Roll back…")
	w.sees("1 not possible, 1 planned", "It is in use by iqn.2026-11.test:host. Shut the guest down in Proxmox.",
		"1 MiB changed since then.")
	w.types("Type 104 to confirm", "104")
	w.press("Roll back")
	w.sees("Nothing was changed.")
	if all, err := client.Snapshots(ctx, erpDisk(0), api.Page{}); err != nil || len(all) != 2 {
		w.t.Fatalf("a restore has begun: %+v, %v", all, err)
	}
	disks[1].Close()
	w.pressesUntil("Roll back", `document.querySelector('dialog').innerText.includes('2 done')`)
	w.closes("Close")
	for i := range disks {
		w.isGood(erpDisk(i))
	}
}

// isGood checks that a volume has what the guest wrote first.
func (w crowd) isGood(volume string) {
	w.t.Helper()
	got := make([]byte, 1<<20)
	w.Must(host(w.t, w.Cluster, volume).ReadAt(w.t.Context(), got, 0))
	if !bytes.Equal(got, block("good")) {
		w.t.Errorf("%s begins with %q", volume, got[:8])
	}
}

// guestFromBackup backs the guest up on its page, and restores both disks as those of a new guest.
func (w crowd) guestFromBackup() {
	w.t.Helper()
	w.waitLimit = jobTimeout
	w.tab("Backups")
	w.sees("Backups lack the configuration of this guest.")
	w.call("POST", "/v1/guests",
		`{"prefix":"pms-","id":"104","type":"qemu","disks":[{"key":"scsi0","volume":"`+erpDisk(0)+`"}]}`)
	w.sees("is not known: nobody has run")
	w.call("POST", "/v1/guests/104/proof", `{"prefix":"pms-","result":"started"}`)
	w.sees("A copy last started from a backup on")
	w.look("a guest that has started from a backup")
	w.press("Back up all disks…")
	w.closes("Back up")
	w.sees("Add a repository…")
	_, err := w.WaitStatus(w.t.Context(), "the backup", jobTimeout, func(s api.Status) bool {
		return s.Backups != nil && len(s.Backups.Jobs) == 0
	})
	w.Must(err)
	w.until("going back", `(history.back(), true)`)
	w.sees("2 of 2")
	w.look("the backups of a guest")
	w.offersTimes("Get files…", 1)
	w.press("Get files…")
	w.sees("Get files from the backup ", "pmsapp-guests files 104 --from usb --run ")
	w.look("files from a backup")
	w.closes("Close")
	w.press("Restore from a backup…")
	w.browser.clicks("picking the backup",
		`[...document.querySelectorAll('.picks b')].find(e => e.textContent.endsWith('in usb: 2 disks'))`)
	for number, refusal := range map[string]string{"104": "Guest 104 has disks here.", "1x": "a number from 100 on"} {
		w.types("Number", number)
		w.submit()
		w.sees(refusal)
	}
	w.types("Number", "204")
	w.look("restoring a guest")
	w.press("Restore")
	w.sees("The disks of guest 204 are restored.", "pmsapp-guests restore 104 --as 204", "qm rescan --vmid 204")
	for i := range 2 {
		name := fmt.Sprint("pms-vm-204-disk-", i)
		w.call("POST", "/v1/luns", `{"volume":"`+name+`","everybody":true}`)
		w.isGood(name)
	}
}
