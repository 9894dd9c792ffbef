package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/chromedp/chromedp"
	"golang.org/x/sync/errgroup"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/local"
)

// fill makes the disks of guests, two for each, and their snapshots.
func fill(ctx context.Context, c *local.Cluster) error {
	began, names := time.Now(), make([]string, *many)
	var work errgroup.Group
	work.SetLimit(8)
	for i := range names {
		guest := 1000 + i/2
		names[i] = fmt.Sprintf("pms-vm-%d-disk-%d", guest, i%2)
		work.Go(func() error {
			_, err := c.Client().CreateVolume(ctx, api.NewVolume{Name: names[i], Size: 1 << 20, Replicas: 2,
				Labels: map[string]string{api.GuestLabel: fmt.Sprintf("%d (desk-%d)", guest, i/2)},
				Export: &api.NewExport{Initiators: []string{"iqn.2026-11.test:host"},
					Addresses: []string{"127.0.0.1"}}})
			return err
		})
	}
	if err := work.Wait(); err != nil {
		return err
	}
	made := time.Since(began)
	for i := range *snapshots {
		for some := range slices.Chunk(names, 100) {
			s := api.NewSnapshot{Volumes: some, Name: fmt.Sprint("hourly-", i), Scheduled: true}
			if _, err := c.Client().CreateSnapshots(ctx, s); err != nil {
				return err
			}
		}
	}
	fmt.Printf("%d volumes after %.0f s, and %d snapshots after %.0f s\n", *many, made.Seconds(), *many**snapshots,
		time.Since(began).Seconds())
	return nil
}

// answerTime returns after how many ms the page has the answer to the call %q, as the median of five.
const answerTime = `(async () => {
	const all = []
	for (let i = 0; i < 5; i++) {
		const begin = performance.now()
		await (await fetch(%q)).json()
		all.push(performance.now() - begin)
	}
	return all.sort((a, b) => a - b)[2]
})()`

// useTimes returns how many ms it takes to sort and to filter the list, each with the layout and as the median of five.
const useTimes = `(() => {
	const median = act => [0, 1, 2, 3, 4].map(i => {
		const begin = performance.now()
		act(i)
		document.body.offsetHeight
		return performance.now() - begin
	}).sort((a, b) => a - b)[2]
	return [median(i => document.querySelectorAll('.list thead button')[i % 3].click()), median(i => {
		const e = document.querySelector('.list .find')
		e.value = ['d', 'desk', 'desk-1', 'disk-0', ''][i]
		e.dispatchEvent(new Event('input'))
	})]
})()`

// lists prints how long the lists of volumes and of snapshots take. The browser is logged in.
func lists(ctx context.Context, url string) error {
	for _, l := range []struct{ view, call string }{{"volumes", "/v1/status"}, {"snapshots", "/v1/snapshots"}} {
		if err := painted(ctx, "the list of "+l.view, url+"/#/"+l.view, ".list tbody tr"); err != nil {
			return err
		}
		answer, err := chromedp.Run(ctx, chromedp.Evaluate[float64](fmt.Sprintf(answerTime, l.call),
			chromedp.EvalAwaitPromise))
		if err != nil {
			return err
		}
		use, err := chromedp.Run(ctx, chromedp.Evaluate[[2]float64](useTimes))
		if err != nil {
			return err
		}
		fmt.Printf("  %s takes %.0f ms, sorting %.0f ms, and filtering %.0f ms\n", l.call, answer, use[0], use[1])
	}
	return nil
}
