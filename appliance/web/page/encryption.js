// @ts-check
// Disk encryption: its status, which nodes unlock which, and the guides that switch it on and change the recovery key.
import { h } from './dom.js'
import { redraw, want } from './store.js'
import { and } from './format.js'
import { capital, smallButton, whenLoaded } from './parts.js'
import { asks, form } from './form.js'
import { progressBar, manualSteps, note, shortList, waitingNote } from './guide.js'
import { saveChoicesWhenDone, opens } from './guide_links.js'
import { secretField } from './repository_forms.js'
import { aboutEncryption, printableSheet } from './encryption_sheet.js'
import { spareDisks } from './encryption_spare_disks.js'

/** @import { Guide, Plan, Step, Values } from './guide.js' */
/** @import { Spare } from './encryption_spare_disks.js' */
/**
 * @typedef {import('../api_types.js').NodeLocks} Locks
 * @typedef {import('../api_types.js').DiskEncryption} Disks
 */

/**
 * openSheet is the sheet of the open guide. It is a secret, so it is never put in the URL, and is dropped when the user
 * leaves the guide.
 * @type {{sheet?: import('./encryption_sheet.js').Sheet, isPrinted?: boolean}}
 */
let openSheet = {}
addEventListener('hashchange', () => { openSheet = {} })

/** @param {typeof openSheet} next */
function setOpenSheet(next) {
  openSheet = next
  redraw()
}

/** @type {(isNew: boolean, command: string) => any} */
const sheetForm = (isNew, command) => openSheet.sheet ? h('div', {}, printableSheet(openSheet.sheet, () => setOpenSheet({ ...openSheet, isPrinted: true }))) : form({
  key: 'disk-sheet', button: 'Show the sheet', send: () => ({ path: '/v1/encryption/sheet', body: { new: isNew } }),
  cli: () => command, done: (/** @type {any} */ sheet) => setOpenSheet({ sheet }) })

/** @type {(isDone: boolean, command: string, replaces?: string, spares?: ReturnType<typeof spareDisks>) => Step[]} */
const newSheetSteps = (isDone, command, replaces, spares = spareDisks([])) => [
  { title: 'Print the recovery sheet', done: isDone || openSheet.isPrinted, says: replaces ? 'Nothing changes until you type its key back.' : aboutEncryption,
    body: () => sheetForm(true, command) },
  { title: 'Type the key from the sheet', done: isDone, says: ['That proves that the sheet is legible, and starts the task.',
    spares.fields.length > 0 && 'Pick a blank disk for each pool, and the cluster moves the data there by itself.'], body: () => [form({
    key: 'disk-key', button: replaces ? 'Change the key' : 'Encrypt', fields: [{ name: 'key', label: 'Recovery key', ...secretField }, ...spares.fields],
    cli: (/** @type {Values} */ f) => command + spares.flags(f),
    send: (/** @type {Values} */ f) => ({ path: '/v1/encryption/disks', body: { key: f.key, id: openSheet.sheet?.id, replaces, replace: spares.named(f) } }),
    done: saveChoicesWhenDone(d => ({ id: d.key_id })),
  }), h('p', {}, smallButton('Show the sheet again', () => setOpenSheet({ sheet: openSheet.sheet })))] }]

/** @type {(d?: Disks) => any} */
const progress = d => [waitingNote(capital(d?.waits)), d?.nodes.flatMap(n => n.problems ?? []).map(text => note('busy', text))]

/**
 * unencryptedPools shows how far the pools have moved, and offers disks for those that have none.
 * @param {Disks} d
 */
function unencryptedPools(d) {
  const pending = (d.spares ?? []).filter(x => x.state !== 'done')
  const settled = pending.filter(x => x.state === 'moving' || !x.why) // a disk that was refused can be picked again
  const rest = d.nodes.flatMap(n => (n.plain_pools ?? []).map(pool => ({ node: n.name, pool })))
    .filter(p => !settled.some(x => x.node === p.node && x.pool === p.pool))
  const spares = spareDisks(rest, settled), [first, ...others] = spares.fields
  const check = (/** @type {string} */ _, /** @type {Values} */ f) => spares.named(f) ? '' : 'Pick a disk for at least one pool.'
  return [pending.length > 0 && [progressBar('Move to the new disks', d.done ?? 0, d.total ?? 0), progress(d), h('p', { class: 'hint' }, 'You can close this tab.')],
    d.plain_volumes && h('p', {}, `Unencrypted pools still have replicas of ${shortList(d.plain_volumes)}. New replicas may go there, too.`),
    rest.length > 0 && [form({
      key: `spares-${JSON.stringify(rest)}`, button: 'Move the pools', fields: [{ ...first, check }, ...others], cli: (/** @type {Values} */ f) => `pmsapp encryption on${spares.flags(f)}`,
      send: (/** @type {Values} */ f) => ({ path: '/v1/encryption/disks', body: { replace: spares.named(f) } }),
    }), h('p', { class: 'row' }, rest.map(p => opens(`Replace ${p.pool} on ${p.node} in another way…`, 'replace-disk', p)))]].flat(2).filter(Boolean)
}

/** @type {(plan: (d?: Disks) => Plan) => Plan} */
function withEncryptionStatus(plan) {
  const e = want('/v1/encryption')
  return e?.traffic ? plan(e.disks) : { steps: [{ title: 'Ask the leader', body: () => whenLoaded(e, () => '') }] }
}

/** @type {Guide} */
export const encryptDisks = {
  title: 'Encrypt the disks', icon: 'key', says: 'Protect the data on a stolen disk or machine.',
  plan: s => withEncryptionStatus(d => ({
    steps: [...newSheetSteps(!!d, 'pmsapp encryption on', undefined, spareDisks(d ? [] : s.nodes.flatMap(n => n.pools.map(p => ({ node: n.name, pool: p.path }))))),
      { title: 'Let the nodes encrypt their state', done: d?.nodes.every(n => n.state), body: () => progress(d),
        says: 'Each node restarts once, in maintenance mode. Guests keep running.' },
      { title: 'Replace the unencrypted pools', done: d?.nodes.every(n => !n.plain_pools), says: 'Each pool moves to a blank disk, which is encrypted. No volume loses a copy.',
        body: () => d && unencryptedPools(d) }],
    end: [d?.left ? 'All disks are encrypted. This is left for you to do:'
      : 'All disks are encrypted. If some were not encrypted before, overwrite them, change the keys of the cluster, and replace its other secrets.', d?.left && manualSteps(d.left),
      h('p', {}, opens('Change the keys…', 'new-keys'))],
  })),
}

const notEncryptedPlan = { steps: [], end: 'This cluster does not encrypt its disks.' }

/** @type {Guide} */
export const diskSheet = {
  title: 'Recovery sheet for the disks', icon: 'key', says: 'It opens all disks and all backups. Keep it away from the machines.',
  plan: () => withEncryptionStatus(d => !d ? notEncryptedPlan : { end: `The current sheet has the key ID ${d.key_id}.`,
    steps: [{ title: 'Print the recovery sheet', done: openSheet.isPrinted, body: () => sheetForm(false, 'pmsapp encryption sheet') }] }),
}

/** @type {Guide} */
export const newDiskKey = {
  title: 'Change the recovery key', icon: 'key', says: 'Do this if a stranger may have seen the sheet.',
  plan: (_, { id }) => withEncryptionStatus(d => !d ? notEncryptedPlan : {
    steps: [...newSheetSteps(id === d.key_id, 'pmsapp encryption sheet --new', d.key_id),
      { title: 'Let the nodes rekey their disks', done: id === d.key_id && !d.changing_keys, says: 'Each node restarts once, in maintenance mode. Keep both sheets until this is done.', body: () => progress(d) }],
    end: 'The new sheet opens all disks that are connected. Keep the former one for older copies of the catalog, and for disks that are absent. Warnings name what the former one still opens.',
  }),
}

/** @param {Locks} n */
const unlockedByText = n => !n.unlocked_by ? 'the recovery sheet' : n.need === 1 ? n.unlocked_by.join(' or ') : `${n.need} of ${and(n.unlocked_by)}`

/** diskEncryption says whether the disks are encrypted, and who unlocks whom. */
export function diskEncryption() {
  const e = want('/v1/encryption'), /** @type {Disks | undefined} */ d = e?.disks
  if (!d) return e?.traffic ? h('p', {}, 'The disks are not encrypted. ', opens('Encrypt…', 'encrypt-disks')) : ''
  const isUnencrypted = d.nodes.some(n => !n.state || n.plain_pools)
  return h('div', {}, h('p', {}, `${isUnencrypted ? 'Some disks are not encrypted yet' : 'All disks are encrypted'}. The recovery sheet has the key ID ${d.key_id}. ${d.start ?? ''}`),
    h('ul', {}, d.nodes.map(n => h('li', {}, `${n.name} ${n.bound && n.state ? 'is' : 'will be'} unlocked by ${unlockedByText(n)}.`))),
    h('p', { class: 'row' }, (isUnencrypted || d.left) && opens('Continue encrypting…', 'encrypt-disks'), opens('Recovery sheet…', 'disk-sheet'), opens('Change the recovery key…', 'new-disk-key'),
      asks({ text: 'Test the unlocking', key: 'check-locks', title: 'Test the unlocking', danger: false, change: { path: '/v1/encryption/check' }, cli: 'pmsapp encryption status --check',
        says: 'Each node tests its key servers and the headers of its disks. What fails becomes a warning.' })))
}

/**
 * startNeeds says what encrypted machines need when all of them have been off. It is empty if the cluster is not
 * encrypted.
 */
export function startNeeds() {
  const start = want('/v1/encryption')?.disks?.start
  return start ? `Disk encryption is on. ${start}` : ''
}
