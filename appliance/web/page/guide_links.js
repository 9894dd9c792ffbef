// @ts-check
// Links to guides, and to the places that do what a command does. The URL of a guide holds all choices that were made
// in it, so it shows the same step after a reload, and on another node. It never has a secret, and opening it never
// changes anything.
import { h } from './dom.js'
import { may } from './roles.js'
import { known, redraw } from './store.js'
import { withLinks } from './manual_links.js'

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

/**
 * guideAt returns the name of the guide that an address shows, or nothing.
 * @param {string} [address]
 */
export const guideAt = (address = '') => /#\/repairs\/([^?]+)/.exec(address)?.[1] ?? ''

/**
 * callers has the addresses of the guides that have led to the present one, the nearest last.
 * @type {string[]}
 */
const callers = []

export const callingGuide = () => callers.at(-1)

globalThis.addEventListener?.('hashchange', ({ oldURL, newURL }) => {
  const from = guideAt(oldURL)
  const to = guideAt(newURL)

  if (!from || !to) callers.length = 0
  else if (to === guideAt(callingGuide())) callers.pop()
  else if (to !== from) callers.push(oldURL.slice(oldURL.indexOf('#')))
})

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

// The nodes word their messages for the command line, too. Where one names a command, the page adds a link.

/**
 * places has the name of each place, its address, the first words of its commands, and the call that a user needs there.
 * The longest words that match count. The last row has the commands that the page cannot replace.
 * @type {[string, string, string, string?][]}
 */
const places = [
  ['Overview', '', 'status, top, warning'],
  ['Volumes', 'volumes', 'volume, lun, clone, trace, snapshot'],
  ['Shares', 'shares', 'share'],
  ['Protection', 'protection', 'schedule, cluster protection'],
  ['Backups', 'backups', 'backup, repository'],
  ['Standby site', 'standby', 'standby'],
  ['Hosts', 'hosts', 'host'],
  ['Address groups', 'hosts?tab=address-groups', 'address-group'],
  ['Paths', 'hosts?tab=paths', 'leader affinity, lun verify'],
  ['Nodes and pools', 'nodes', 'node, pool, disk list, cluster shutdown, cluster upgrade, catalog compare'],
  ['Network', 'nodes?tab=network', 'virtual-address, home-address, node cable'],
  ['Power', 'nodes?tab=power', 'ups'],
  ['Catalog backups', 'nodes?tab=catalog-backups', 'catalog'],
  ['Encryption', 'nodes?tab=encryption', 'encryption'],
  ['Downloads', 'nodes?tab=downloads', 'support, catalog backup', 'GET /v1/support'],
  ['Events', 'events', 'event, task, resync'],
  ['Settings', 'settings', 'notify, heartbeat, certificate, cluster name'],
  ['Users', 'settings?tab=users', 'user, token, second-factor', 'GET /v1/users'],
  ['Space', 'settings?tab=space', 'cluster space'],
  ['Failover', 'settings?tab=failover', 'tune, drill'],
  ['Add a disk', 'repairs/add-disk', 'pool add, pool join, pool extend'],
  ['Replace a disk', 'repairs/replace-disk', 'pool replace'],
  ['Add a node', 'repairs/add-node', 'node token'],
  ['Replace a node', 'repairs/replace-node', 'node replace'],
  ['Remove a node', 'repairs/remove-node', 'node remove, node drain'],
  ['Maintenance of a node', 'repairs/maintenance', 'node maintenance'],
  ['Transfer leadership', 'repairs/hand-over', 'hand-over, leader transfer'],
  ['Move a volume', 'repairs/move-replica', 'volume replica move'],
  ['Force an older replica', 'repairs/force', 'volume force'],
  ['Force unexport', 'repairs/withdraw', 'volume force-unexport'],
  ['Force quorum', 'repairs/go-alone', 'cluster force-quorum'],
  ['Find nodes at new addresses', 'repairs/meet', 'cluster rediscover'],
  ['Change the keys', 'repairs/new-keys', 'cluster rekey'],
  ['Finish the upgrade', 'repairs/upgrade', 'cluster upgrade finish'],
  ['Add a repository', 'repairs/add-repository', 'repository add'],
  ['Restore from a backup', 'repairs/restore', 'backup restore'],
  ['', '', 'backup browse, backup delete-gone, node linger, node restart, pool extract, pool format, pool inspect, ' +
    'pool leftover, pool repair, second-factor remove, share accept-files, share disable, share reset-clock, ' +
    'share uncertain-files, snapshot read, volume take-kept-blocks'],
]

const placesByCommand = new Map(places.flatMap(([name, address, commands, call]) =>
  commands.split(', ').map(command => [command, { name, href: `#/${address}`, call }])))

/** The commands of these places name a volume or a share first. */
const listsOfVolumes = ['Volumes', 'Shares']

/**
 * placeOf returns the place for the words after "pmsapp", if there is one that the user may use.
 * @type {(words: string[]) => {name: string, href: string} | undefined}
 */
export function placeOf(words) {
  const place = [3, 2, 1].map(count => placesByCommand.get(words.slice(0, count).join(' '))).find(Boolean)
  if (!place?.name || !may(place.call ?? (callOfGuide(guideAt(place.href)) || 'GET /v1/status'))) return undefined

  /** @type {import('../api_types.js').Volume[]} */
  const volumes = listsOfVolumes.includes(place.name) && known.answers.get('/v1/status')?.volumes || []
  const volume = volumes.find(v => v.name === words[words[1] === 'replica' ? 3 : 2])
  if (!volume) return place

  const tab = words[0] === 'snapshot' ? '?tab=snapshots' : ''
  return { name: volume.name, href: `#/${volume.share ? 'shares' : 'volumes'}/${volume.name}${tab}` }
}

/**
 * withControls shows a message with its links to the manual, and then the places that do what its commands do. The set-up
 * and the login have no such places.
 * @type {(message?: string) => string | HTMLElement}
 */
export function withControls(message = '') {
  const commands = known.who ? message.split('pmsapp ').slice(1) : []
  const named = commands.flatMap(command => placeOf(command.split(/[,.:;)]*(?:\s|$)/)) ?? [])
  const others = new Map(named.filter(place => place.href !== location.hash).map(place => [place.href, place.name]))
  if (!others.size) return withLinks(message)

  const links = [...others].map(([href, name], i) => [i > 0 && ', ', /^#\/(volumes|shares)\//.test(href) && 'the page of ', h('a', { href }, name)])
  return h('span', {}, withLinks(message), ' In the web interface: ', links, '.')
}
