// @ts-check
// The URLs of guides. A URL holds all choices that were made in a guide, so it shows the same step after a reload, and
// on another node. It never has a secret, and opening it never changes anything.
import { h } from './dom.js'
import { may } from './roles.js'
import { redraw } from './store.js'

/** @import { Choices } from './guide.js' */

/** guidesByCall has the guides by the most privileged call that they make. */
const guidesByCall = Object.entries({
  'GET /v1/status': ['warning'],
  'DELETE /v1/volumes/{name}/snapshots/{snapshot}': ['make-room'],
  'POST /v1/volumes/{name}/replicas': ['move-replica'],
  'POST /v1/leader/transfer': ['hand-over'],
  'POST /v1/backups': ['back-up'],
  'POST /v1/backups/{volume}/{backup}/restore': ['restore', 'restore-guest'],
  'POST /v1/repositories/{name}/verify': ['verify'],
  'POST /v1/schedules': ['schedule-backups'],
  'POST /v1/repositories': ['add-repository'],
  'POST /v1/repositories/{name}/confirm': ['sheet'],
  'POST /v1/repositories/{name}/restore': ['restore-all'],
  'POST /v1/warnings/{kind}/acknowledge': ['ransomware'],
  'POST /v1/pools': ['add-disk'],
  'POST /v1/tokens': ['add-node'],
  'POST /v1/nodes/{name}/replace-pool': ['replace-disk'],
  'POST /v1/nodes/{name}/replace': ['replace-node'],
  'DELETE /v1/nodes/{name}': ['remove-node'],
  'POST /v1/nodes/{name}/maintenance': ['maintenance', 'restart-all'],
  'POST /v1/cluster/upgrade/finish': ['upgrade'],
  'POST /v1/cluster/keys': ['new-keys'],
  'POST /v1/cluster/alone': ['go-alone'],
  'POST /v1/cluster/force-volumes': ['force-all'],
  'POST /v1/cluster/meet': ['meet'],
  'POST /v1/volumes/{name}/force': ['force'],
  'POST /v1/volumes/{name}/withdraw': ['withdraw'],
  'POST /v1/catalog/sheet': ['catalog-sheet'],
  'POST /v1/encryption/sheet': ['encrypt-disks', 'disk-sheet', 'new-disk-key'],
  'POST /v1/standby/invite': ['standby-invite'],
  'POST /v1/standby/pair': ['standby-pair'],
  'POST /v1/standby/promote': ['standby-move', 'standby-failover', 'standby-failback'],
})

/** guidesOfNodes has the guides that extend a cluster. They are shown under "Nodes and pools", whatever their URLs say. */
export const guidesOfNodes = new Set(['add-node', 'add-disk'])

/**
 * callOfGuide returns the call that decides who may follow a guide, or nothing if there is no such guide.
 * @param {string} guide
 */
export const callOfGuide = guide => guidesByCall.find(([, names]) => names.includes(guide))?.[0] ?? ''

/** @param {Choices} choices */
function query(choices) {
  const text = String(new URLSearchParams(Object.entries(choices).flatMap(([key, value]) => value ? [[key, value]] : [])))
  return text && `?${text}`
}

/** @type {(guide: string, choices?: Choices) => string} */
export const guideHref = (guide, choices = {}) => `#/repairs/${guide}${query(choices)}`

/**
 * opens is a link to a guide that looks like a button. Users see it only if they may follow the guide.
 * @type {(text: string, guide: string, choices?: Choices, main?: boolean) => any}
 */
export const opens = (text, guide, choices, main) => !may(callOfGuide(guide)) ? ''
  : h('a', { class: `button small${main ? ' main' : ''}`, href: guideHref(guide, choices) }, text)

/** @returns {Choices} */
export const currentChoices = () => Object.fromEntries(new URLSearchParams(location.hash.split('?')[1]))

/**
 * hrefWithChoices returns the current URL with more choices.
 * @param {Choices} more
 */
export const hrefWithChoices = more => location.hash.split('?')[0] + query({ ...currentChoices(), ...more })

/**
 * saveChoices adds choices to the current URL.
 * @param {Choices} more
 */
export const saveChoices = more => history.replaceState(null, '', hrefWithChoices(more))

/**
 * saveChoicesWhenDone returns a callback for a form's `done`. The callback adds choices to the URL, and
 * shows the next step, unless the user has left the guide meanwhile.
 * @param {(answer: any, values: any) => Choices} more
 */
export function saveChoicesWhenDone(more) {
  const guide = location.hash.split('?')[0]
  return (/** @type {any} */ answer, /** @type {any} */ values) => {
    const choices = more(answer, values)
    if (location.hash.split('?')[0] !== guide) return
    saveChoices(choices)
    redraw()
  }
}
