// @ts-check
// The names that the Proxmox plugin uses. plugin/proxmox/lib/PmsApp/Prefix.pm has the same rules for prefixes, and
// systemtest/proxmox/testdata/prefixes.json has examples for both.

/** @typedef {import('./volume_owners.js').Owned} Volume */
/** @typedef {{name: string, prefix?: string}} Token */

/** A prefix has at most this many characters. */
const longest = 40

/**
 * storageName returns why Proxmox does not allow a name for a storage, or '' if it does.
 * @param {string} s
 */
export const storageName = s => /^[a-z][\w.-]*[a-z0-9]$/i.test(s) ? ''
  : `Proxmox does not allow "${s}". A name has letters (A to Z), digits and - _ . It begins with a letter, and ends with a letter or a digit.`

/**
 * digest returns eight hexadecimal digits that stand for a text.
 * @param {string} text
 */
const digest = text => [...text].reduce((sum, c) => (sum * 131 + c.charCodeAt(0)) % 4294967291, 0).toString(16).padStart(8, '0')

/**
 * overlap tells whether one prefix begins with the other, which the cluster refuses.
 * @param {string} a
 * @param {string} b
 */
function overlap(a, b) {
  const [short, long] = [a, b].map(p => p.toLowerCase()).sort((x, y) => x.length - y.length)
  return long.startsWith(short)
}

/**
 * prefixFor returns the prefix for a storage: its name and a hyphen, unless that is too long, or overlaps a taken one.
 * @param {string} storage
 * @param {string[]} taken
 */
export function prefixFor(storage, taken) {
  const befores = ['', ...Array.from({ length: 98 }, (_, i) => [`s${i + 2}-`, `${i + 2}-`]).flat()]
  const all = befores.map(b => b + storage).map(s => `${s.length < longest ? s : `${s.slice(0, longest - 10)}-${digest(storage)}`}-`)
  return all.find(p => !taken.some(t => overlap(p, t))) ?? all[0]
}

/**
 * tokenFor returns the name and the prefix of a new token for a storage. A storage that has a token already gets the
 * name of that one, which the cluster refuses: two Proxmox clusters must not share a prefix.
 * @param {string} storage
 * @param {Token[]} tokens those that the cluster has
 * @returns {{name: string, prefix: string}}
 */
export function tokenFor(storage, tokens) {
  const taken = tokens.flatMap(t => t.prefix ? [t.prefix] : [])
  const own = tokens.find(t => t.prefix === prefixFor(storage, taken.filter(p => p !== t.prefix)))
  if (own?.prefix) return { name: own.name, prefix: own.prefix }
  const prefix = prefixFor(storage, taken), name = prefix.replace(/[_.]+/g, '-').replace(/^-+|-+$/g, '')
  return { name: tokens.some(t => t.name.toLowerCase() === name.toLowerCase()) ? `${name}-${digest(storage)}` : name, prefix }
}

/**
 * cloneName returns a free name under which Proxmox shows a clone as another disk of the same guest, or '' if the
 * volume is no guest's disk. The number is high, so that the clone stands out.
 * @param {Volume} v
 * @param {Volume[]} volumes
 */
export function cloneName(v, volumes) {
  const guest = v.belongs_to, taken = new Set(volumes.map(x => x.name.toLowerCase()))
  if (guest?.system !== 'proxmox') return ''
  const name = (/** @type {string} */ kind, /** @type {number} */ n) => `${guest.scope ?? ''}${kind}-${guest.id}-disk-${n}`
  let n = 9
  while (['vm', 'base'].some(kind => taken.has(name(kind, n).toLowerCase()))) n++
  return name('vm', n)
}
