// @ts-check
// The guide after a suspected attack: check the files, find an intact snapshot, roll back, and acknowledge the warning.
import { h } from './dom.js'
import { path } from './api.js'
import { want } from './store.js'
import { shell, time } from './format.js'
import { badge, linkButton, press, whenLoaded } from './parts.js'
import { asks } from './form.js'
import { note, pickStep, waitingNote } from './guide.js'
import { hrefWithChoices, saveChoicesWhenDone } from './guide_links.js'
import { guarded } from './owner_guard.js'
import { filesHref } from './share_files.js'
import { confirmShareRollback, confirmVolumeRollback } from './snapshot_rollback.js'
import { clone, exportButton } from './snapshots.js'
import { isGuest, nameOf, ownerHref, systemOf, titleOf } from './volume_owners.js'

/** @import { Alert, Choices, Guide, Status, Step } from './guide.js' */
/** @import { Snapshot } from './snapshot_list.js' */
/** @import { Volume } from './volume_columns.js' */

/** incidents has the kinds of warnings that hold the snapshots of a volume, each with what it is called. */
const incidents = new Map([['unusual-rewrite', 'unusual rewrite'], ['locks-stopped', 'stopped locking']])

/** @type {(v: Volume, s: Status, kind?: string) => Alert | undefined} */
const alertOf = (v, s, kind = 'unusual-rewrite') => s.alerts?.find(a => a.kind === kind && [a.subject?.name, ...a.likewise ?? []].includes(v.name))

/** @type {(text: string, choices: Choices, main?: boolean) => any} */
const answer = (text, choices, main) => h('a', { class: main ? 'button main' : 'button', href: hrefWithChoices(choices) }, text)

/**
 * volumeStep offers the volumes that have the warning first. An attack may go unnoticed, so it offers the others, too.
 * @type {(s: Status, v?: Volume) => Step}
 */
const volumeStep = (s, v) => pickStep('Choose the volume', v && nameOf(v), () => {
  const attacked = s.volumes.filter(x => alertOf(x, s))
  const others = s.volumes.filter(x => x.snapshot_count && !attacked.includes(x))

  return [...attacked, ...others].map(x => ({ choices: { volume: x.name }, title: nameOf(x), detail: x.belongs_to && titleOf(x),
    state: attacked.includes(x) ? badge('bad', 'unusual rewrite') : '' }))
}, 'No volume has a snapshot to roll back to. Restore from a backup instead.')

/** @type {(files?: string) => Step} */
const checkStep = files => ({
  title: 'Check the files',
  says: 'Open some documents in the guest, and look for renamed files and ransom notes. A large update or fstrim can raise the same warning.',
  done: files === 'intact' && 'They are intact.' || files === 'damaged' && 'They are damaged.',
  body: () => h('p', { class: 'row' }, answer('The files are intact', { files: 'intact' }), answer('The files are damaged', { files: 'damaged' })),
})

/**
 * snapshotStep offers the snapshots, the newest first. Those after the one that the warning names may be damaged.
 * @type {(list: any, chosen?: Snapshot, alert?: Alert) => Step}
 */
function snapshotStep(list, chosen, alert) {
  const since = Date.parse(alert?.arguments?.since)
  const stateOf = (/** @type {Snapshot} */ x) => Date.parse(x.time) > since ? badge('bad', 'may be damaged')
    : Date.parse(x.time) === since ? badge('good', 'the last one before') : ''
  const options = () => list.toReversed().map((/** @type {Snapshot} */ x) => ({
    choices: { snapshot: x.id, checked: '', begun: '' }, title: x.name, detail: [time(x.time), ' ', stateOf(x)],
    isProposed: Date.parse(x.time) === since }))

  const step = pickStep('Choose a snapshot', chosen?.name, options, 'There is no snapshot. Restore from a backup instead.')
  const says = ['Stop the guest first, so that it destroys nothing more.',
    alert && `The unusual rewrite began after ${alert.arguments?.snapshot}.`]

  return { ...step, says, body: () => whenLoaded(list, () => step.body?.()) }
}

/** @type {(v: Volume, x: Snapshot | undefined, isChecked: boolean) => Step} */
const lookStep = (v, x, isChecked) => ({
  title: 'Look into the snapshot',
  says: [v.share ? 'Browse its files, or open them in a clone.' : 'Open its files in a clone. A full pool has no space for a clone, so export the snapshot there, and mount it read-only.',
    'The Back button of the browser returns to this step.'],
  done: isChecked && 'It is intact.',
  body: () => x && [
    h('p', { class: 'row' }, press('Clone…', () => clone(v, x)),
      v.share ? x.files && linkButton('Browse', filesHref({ share: v.name, name: x.name })) : exportButton(v, x)),
    h('p', { class: 'row' }, answer('The snapshot is intact', { checked: '1' }, true), answer('Choose another one', { snapshot: '' }))],
})

/**
 * rollbackByOwner is shown for the disk of a guest or a claim, which must not be rolled back alone.
 * @param {Volume} v
 */
const rollbackByOwner = v => [
  isGuest(v.belongs_to) ? h('p', {}, 'The disks of a guest are rolled back together on ', h('a', { href: ownerHref(v) }, 'its page'), '.')
    : v.belongs_to && h('p', {}, `Restore the snapshot in ${systemOf(v.belongs_to)}, which manages this volume.`),
  h('p', {}, answer('It is rolled back', { begun: '1' }))]

/** @type {(v: Volume, x: Snapshot | undefined, hasBegun: boolean) => Step} */
const rollbackStep = (v, x, hasBegun) => ({
  title: 'Roll back',
  says: 'This also works in a full pool, where it discards the present state.',
  done: hasBegun && v.served && !v.holding,
  body: () => {
    if (hasBegun) return waitingNote(`Waiting for ${nameOf(v)}: ${v.holding ?? v.reason ?? 'it is not served'}`)
    if (guarded(v)) return rollbackByOwner(v)

    const confirm = v.share ? confirmShareRollback : confirmVolumeRollback
    return x && h('p', {}, press('Roll back…', () => confirm(v, x, saveChoicesWhenDone(() => ({ begun: '1' })))))
  },
})

/** @type {(v: Volume, s: Status) => Step} */
function acknowledgeStep(v, s) {
  const [open, ...later] = [...incidents].filter(([kind]) => alertOf(v, s, kind))
  const button = (/** @type {string[]} */ [kind, name]) => asks({
    text: 'Acknowledge', key: `acknowledge-${v.id}`, title: `Acknowledge the ${name} of ${nameOf(v)}`, danger: false,
    says: later.length ? 'The snapshots stay held until you have acknowledged the next warning, too.'
      : 'Held snapshots are released, and schedules with locks lock new ones again.',
    change: { path: path('warnings', kind, 'acknowledge'), body: { volume: v.name } },
    cli: `pmsapp warning acknowledge ${kind} --volume ${shell(v.name)}` })

  return {
    title: 'Acknowledge the warning',
    says: 'Until then nobody can delete the snapshots from before the rewrite, and new ones are not locked.',
    done: !!s.leader && !open,
    body: () => !s.leader ? note('bad', 'There is no quorum.') : h('p', { class: 'row' }, badge('busy', open[1]), button(open)),
  }
}

/**
 * recoverySteps are the steps for a volume whose files are damaged.
 * @type {(v: Volume, s: Status, chosen: Choices) => Step[]}
 */
function recoverySteps(v, s, { snapshot, checked, begun }) {
  const list = want(path('volumes', v.name, 'snapshots'))
  const x = list?.find?.((/** @type {Snapshot} */ y) => y.id === snapshot)

  return [snapshotStep(list, x, alertOf(v, s)), lookStep(v, x, !!checked), rollbackStep(v, x, !!begun)]
}

/** @type {Guide} */
export const ransomwareGuide = {
  title: 'Recover from ransomware', icon: 'lock', says: 'Check a volume, and roll it back to a snapshot from before the attack.',
  plan: (s, chosen) => {
    const v = s.volumes.find(x => x.name === chosen.volume)
    if (!v) return { steps: [volumeStep(s), checkStep()] }

    const recovery = chosen.files === 'intact' ? [] : recoverySteps(v, s, chosen)

    return {
      steps: [volumeStep(s, v), checkStep(chosen.files), ...recovery, acknowledgeStep(v, s)],
      end: [chosen.files === 'intact' ? 'Nothing was rolled back.' : `${nameOf(v)} is rolled back. Remove the cause of the attack before you start its guest.`,
        h('p', {}, h('a', { href: '#/repairs/ransomware' }, 'Check another volume'))],
    }
  },
}
