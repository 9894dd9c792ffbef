// A browser shows nothing while it loads scripts. So this script lets it show the frame of the page first, and then
// loads all files of the overview at once. The template "rest" in the HTML names them. If the address names another
// view, its files are loaded, too.
requestAnimationFrame(() => setTimeout(() => {
  document.head.append(document.getElementById('rest').content)
  if (location.hash.length > 2) {
    const view = document.getElementById(`view ${location.hash.replace(/^#\/?|\?.*/g, '')}`)
    document.head.append((view ?? document.getElementById('later')).content)
  }
  import('./main.js').catch(e => {
    console.error(e)
    document.getElementById('main').replaceChildren(...incomplete())
  })
}))

/** incomplete says that some files did not come, and offers to try again. */
export function incomplete() {
  const again = document.createElement('button')
  again.textContent = 'Reload'
  again.onclick = () => location.reload()
  return ['The page was not loaded completely. This node may be starting. ', again]
}

/** early makes a call, and returns null if it fails. */
const early = path => fetch(path, { signal: AbortSignal.timeout(15_000) }).then(r => r.ok ? r.json() : null).catch(() => null)

// The cookie of an earlier visit may still be valid. Then the user wants to see the state of the cluster, so it is
// requested while the other files load.
export const session = early('/session'), status = early('/v1/status')
