package web

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
)

// axeSource returns the source code of axe-core, which checks the accessibility of a page. npm downloads the version in
// package-lock.json into the user's cache directory, once.
var axeSource = sync.OnceValues(func() (string, error) {
	lock, err := os.ReadFile("package-lock.json")
	if err != nil {
		return "", err
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	sum := sha256.Sum256(lock)
	kept := filepath.Join(cache, "pmsapp", fmt.Sprintf("page-tools-%x", sum[:6]))
	source := filepath.Join("node_modules", "axe-core", "axe.min.js")
	if b, err := os.ReadFile(filepath.Join(kept, source)); err == nil {
		return string(b), nil
	}
	if err := os.MkdirAll(filepath.Dir(kept), 0o755); err != nil {
		return "", err
	}
	dir, err := os.MkdirTemp(filepath.Dir(kept), "page-tools-")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(dir)
	for _, name := range []string{"package.json", "package-lock.json"} {
		b, err := os.ReadFile(name)
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, name), b, 0o644)
		}
		if err != nil {
			return "", err
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	npm := exec.CommandContext(ctx, "npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund")
	npm.Dir = dir
	if out, err := npm.CombinedOutput(); err != nil {
		return "", fmt.Errorf("npm ci (of Node.js 26): %w: %s", err, out)
	}
	b, err := os.ReadFile(filepath.Join(dir, source))
	_ = os.Rename(dir, kept) // this fails if another test was faster
	return string(b), err
})

// accessible fails if axe-core finds a serious or critical problem in the page as it is now.
func (b *browser) accessible(name string) {
	b.t.Run("accessible: "+name, func(t *testing.T) {
		source, err := axeSource()
		if err != nil {
			t.Skip("no axe-core here: ", err)
		}
		ctx, cancel := context.WithTimeout(b.ctx, 2*wait)
		defer cancel()
		if has, err := chromedp.Run(ctx, chromedp.Evaluate[bool](`!!window.axe`)); err == nil && has {
			source = ""
		}
		// No other rules depend on the colours, and the light page is checked by all. The rule "region" is slow,
		// and its findings are never serious.
		found, err := chromedp.Run(ctx, chromedp.Evaluate[[]string](source+`;
			axe.run([...document.querySelectorAll('.menu:popover-open, dialog[open]')].at(-1) ?? document, {
				resultTypes: ['violations'], rules: {region: {enabled: false}},
				...matchMedia('(prefers-color-scheme: dark)').matches && {runOnly: ['color-contrast', 'link-in-text-block']},
			}).then(r => !r.passes.length ? ['nothing was looked at'] : r.violations
				.filter(v => v.impact === 'serious' || v.impact === 'critical')
				.flatMap(v => v.nodes.map(n => v.id + ' at ' + n.target.join(' ') + ': ' + n.failureSummary)))`,
			chromedp.EvalAwaitPromise))
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range found {
			t.Error(f)
		}
	})
}
