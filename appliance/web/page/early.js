// @ts-check
// What the page needs before its other files have come. The HTML names this module, and it imports nothing.

/** address is that of the first view. */
export const address = location.hash.replace(/^#\/?|\?.*/g, '')

/** incomplete says that some files did not come, and offers to try again. */
export function incomplete() {
  const again = document.createElement('button')
  again.textContent = 'Reload'
  again.onclick = () => location.reload()
  return ['The page was not loaded completely. This node may be starting. ', again]
}

/**
 * early makes a call, and returns null if it fails.
 * @param {string} path
 */
const early = path => fetch(path, { signal: AbortSignal.timeout(15_000) }).then(r => r.ok ? r.json() : null).catch(() => null)

// The cookie of an earlier visit may still be valid. Then the user wants to see the state of the cluster, so it is
// requested while the other files load.
export const session = early('/session'), status = early('/v1/status')

/** needs has the other calls that the long lists make, by the addresses of their views. */
const needs = new Map([['volumes', ['/v1/hosts', '/v1/load', '/v1/trash']], ['snapshots', ['/v1/snapshots']]])

/** ahead makes these calls for the first view, if a user is logged in. It has promises of the answers, by their paths. */
export const ahead = new Map(needs.get(address)?.map(path => [path, session.then(who => who && early(path))]))
