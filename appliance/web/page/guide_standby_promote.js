// @ts-check
// The guide for a failover to this site, and the parts of a promotion that a planned move has, too.
import { h } from './dom.js'
import { redraw, want } from './store.js'
import { bytes, count, shell, span, time } from './format.js'
import { capital, hintLine, listing, table, whenLoaded } from './parts.js'
import { form, typed } from './form.js'
import { manualSteps, note, pickStep, previewed, shortList, waitingNote } from './guide.js'
import { guideHref, opens, saveChoicesWhenDone } from './guide_links.js'
import { describeBehind, instant, pairOf, peerOf } from './standby_state.js'
import { newestFirst, pinReasons, wholeBadge } from './standby_points.js'

/** @import { Guide, Step, Values } from './guide.js' */
/** @import { Behind, Pair, Point } from './standby_state.js' */
/**
 * @typedef {{kind: string, name: string, here?: string, there?: string, result?: string, widened?: string}} Difference
 * @typedef {{point: Point, whole_point?: string, primary?: string, volumes: string[], new_exports?: {volume: string, kind: string, to: string[]}[],
 *   rolled_back?: string[], in_use?: string[], not_promoted?: Behind[], dropped?: string[], waiting_clients?: string[],
 *   rollback?: {bytes: number, seconds: number, needs: number, lacks: number}, differences?: Difference[], failback?: boolean, waiting_hosts?: string[], addresses?: string[]}} PromotionPlan
 */

/** checks counts how often the user has asked for a new preview. Previews are not polled, because the audit log records each. */
let checks = 0

/** @param {Pair} p */
export const previewFacts = p => `${p.role} ${checks}`

export const checkAgainButton = () => h('p', {}, h('button', { type: 'button', onclick: () => {
  checks++
  redraw()
} }, 'Check again'))

/** @type {Record<string, string>} */
const exportKinds = { export: 'iSCSI export', map: 'mapped LUN', 'share-rule': 'NFS share', 'address-group': 'address group' }

/**
 * newExports lists the exports that a promotion adds.
 * @param {PromotionPlan} plan
 */
export const newExports = ({ new_exports: all }) => all && [h('p', {}, 'These exports of the other site are added. Its addresses may belong to other machines here.'),
  table('New exports', ['Volume', 'As', 'To'], all.map((x, i) => ({ key: String(i), cells: [x.volume, exportKinds[x.kind] ?? x.kind, x.to.join(', ') || 'every machine'] })), '')]

/**
 * siteDifferences shows what a promotion does about each difference between the sites.
 * @param {PromotionPlan} plan
 */
export const siteDifferences = ({ differences: all }) => all && [h('p', {}, 'The sites differ. Access that the other site has revoked ends here, too.'),
  table('Differences', ['What', 'Here', 'There', 'Afterwards'], all.map((d, i) => ({ key: String(i), cells: [
    h('div', {}, d.name, hintLine(exportKinds[d.kind] ?? d.kind)), d.here ?? 'nothing', d.there ?? 'nothing',
    h('div', {}, d.result ?? 'nothing', d.widened && hintLine(`With wider access: ${d.widened}`))] })), '')]

/** @param {PromotionPlan} plan */
export const widenAccessField = plan => ({ name: 'widen_access', label: 'Also apply the wider access of the other site', type: 'check',
  when: () => !!plan.differences?.some(d => d.widened), hint: 'Check it first: an intruder there may have granted it.' })

/** @param {Values} f */
export const accessFlags = f => `${f.no_exports ? ' --no-exports' : ''}${f.widen_access ? ' --widen-access' : ''}`

export const noExportsField = () => ({ name: 'no_exports', label: 'Add none of the other site\'s hosts and exports', type: 'check' })

/** @type {(name: string, label: string, isNeeded?: boolean) => object} */
export const mustTick = (name, label, isNeeded = true) => ({ name, label, type: 'check', when: () => isNeeded, check: (/** @type {boolean} */ is) => is ? '' : 'Make sure of this first.' })

/** @param {PromotionPlan} plan */
export const oldGuestsField = plan => mustTick('old_guests', 'The guests that last ran at this site are off, and none of them hangs', !!plan.failback)

/**
 * waitingHostsNote names the hosts because of which a promotion would be refused. It is undefined if there are none.
 * @param {PromotionPlan} plan
 */
export const waitingHostsNote = ({ waiting_hosts: all }) => all && [note('bad', `These hosts still try to reach the volumes here: ${shortList(all)}. ` +
  'A guest that has hung since the failover would write old data over newer. Stop their guests, log them out, and wait two minutes.'), checkAgainButton()]

/** @type {Record<string, string>} */
const stageTexts = { pulling: 'Copying the last changes …', switching: 'Swapping the roles …', 'rolling-back': 'Setting the volumes to the recovery point …', exporting: 'Adding the exports …' }

/** @param {Pair} p */
export const promotionProgress = p => [waitingNote(stageTexts[p.promotion ?? ''] ?? 'Promoting this site …'),
  p.pending && hintLine('Not served yet: ', listing(p.pending), '.'), p.trouble && note('bad', capital(p.trouble))]

/** @type {(text: string, all: Behind[]) => any} */
const leftOutNote = (text, all) => h('div', { class: 'note bad' }, text, manualSteps(all.map(b => `${b.volume}: ${b.why}.`)))

/**
 * promotionNotes says what the last promotion has left to the admin.
 * @param {Pair} p
 */
export const promotionNotes = p => h('div', {},
  p.not_promoted ? leftOutNote(`Only a part of the recovery point ${p.promoted} was promoted.`, p.not_promoted) : h('p', {}, `This site was promoted with the recovery point ${p.promoted}.`),
  p.notes && manualSteps(p.notes),
  p.paused_schedules && h('div', {}, 'These schedules are paused: ', listing(p.paused_schedules.map(name => h('a', { href: `#/schedules/${encodeURIComponent(name)}` }, name)))))

/**
 * awaitPromotionStep ends when this site serves. `more` is shown if the promotion is in trouble.
 * @type {(p: Pair, more?: any) => Step}
 */
export const awaitPromotionStep = (p, more) => ({ title: 'Wait until this site serves', done: p.role === 'primary', says: 'The promotion goes on if you close this page.',
  body: () => [promotionProgress(p), p.trouble && more] })

const otherPointLink = () => h('p', {}, h('a', { href: guideHref('standby-failover') }, 'Choose another recovery point'))

/** @type {(x: Point, i: number) => import('./guide.js').Option} */
const pointOption = (x, i) => ({ choices: { point: x.name }, state: wholeBadge(x), detail: count(x.volumes, 'volume'),
  title: [instant(x.time), !i && 'the newest', !x.whole && 'partial', x.pinned && pinReasons[x.pinned]].filter(Boolean).join(', ') })

/** @type {(p: Pair, plan: PromotionPlan) => any} */
function describeLoss(p, { point, volumes, whole_point: whole, primary }) {
  const age = span(Math.max(1, (Date.now() - Date.parse(point.time)) / 1000))
  const isOwn = point.pinned === 'before-failback' // Its time is recent, although its data is not.
  return [h('div', { class: 'note bad' }, h('b', {}, `All that was written at ${peerOf(p)} ${isOwn ? 'since the failover' : `after ${time(point.time)}`} is lost.`),
    ` ${isOwn ? 'The point has only this site\'s own data' : `That is the last ${age}`}. This site takes over these volumes as they were then: `, listing(volumes), '.'),
  point.behind && h('div', { class: 'note busy' }, 'This point is partial.', whole && ` The newest whole one is ${whole}.`, manualSteps(point.behind.map(describeBehind))),
  primary === 'serving' || primary === 'demoted' ? note('busy', `${peerOf(p)} still answers, so `, h('a', { href: guideHref('standby-move') }, 'a planned move'), ' would lose nothing.')
    : primary === 'unreachable' && note('busy', `This site cannot reach ${peerOf(p)}. If only the line is down, its guests still run.`)]
}

/**
 * describeRollback says what it takes to go to the point, and what is left out.
 * @param {PromotionPlan} plan
 */
const describeRollback = ({ rollback: e, rolled_back: served, not_promoted: leftOut }) => [
  served && h('div', { class: 'note busy' }, 'These volumes are in service, and are suspended first: ', listing(served), '. A pinned point keeps what they have now.'),
  leftOut && leftOutNote('These volumes are left out.', leftOut),
  e && e.seconds >= 1 && h('p', {}, `About ${bytes(e.bytes)} are written back, which takes about ${span(e.seconds)}, and needs ${bytes(e.needs)} of free space. ` +
    'Each volume is served as soon as it is ready.'),
  e && e.lacks > 0 && note('bad', `A pool lacks ${bytes(e.lacks)} for that, so some volumes will wait. Deleting the newer points may need less space.`)]

/** @param {{in_use?: string[]}} plan */
export const inUseNote = plan => plan.in_use && [h('div', { class: 'note busy' }, 'The volumes are still in use:', manualSteps(plan.in_use)), checkAgainButton()]

/** @type {(p: Pair, plan: PromotionPlan, hasNewer: boolean) => any} */
const failoverForm = (p, plan, hasNewer) => form({
  key: `standby-failover-${plan.point.name}-${hasNewer}`, button: 'Fail over', danger: true,
  fields: [mustTick('off', `The guests at ${peerOf(p)} are off`), oldGuestsField(plan), noExportsField(), widenAccessField(plan),
    { name: 'drop_newer', label: 'Delete the newer recovery points for good', type: 'check', when: () => hasNewer, hint: 'Do that only if a pool is too full to go back to this point.' },
    typed('failover')],
  send: (/** @type {Values} */ f) => ({ path: '/v1/standby/promote',
    body: { force: true, point: plan.point.name, rollback: !!plan.rolled_back, no_exports: f.no_exports, widen_access: f.widen_access, drop_newer: f.drop_newer } }),
  cli: (/** @type {Values} */ f) => `pmsapp standby promote --force${plan.rolled_back ? ' --rollback' : ''} --point ${shell(plan.point.name)}${accessFlags(f)}` +
    `${f.drop_newer ? ' --drop-newer' : ''}`,
  done: saveChoicesWhenDone(() => ({ promoted: '1' })),
})

/** @type {Guide} */
export const failoverGuide = {
  title: 'Failover', icon: 'warning', says: 'The primary is lost. Let the standby take over with a recovery point, and lose the later writes.',
  plan(s, { point, promoted }) {
    const p = pairOf(s), hasBegun = !!promoted && ['promoting', 'primary'].includes(p.role)
    const isPromoted = p.role === 'primary' && !!p.promoted
    if (!hasBegun && !isPromoted && !['standby', 'detached', 'promoting'].includes(p.role)) return { steps: [], end: 'This site is no standby. A failover begins in the web interface of the standby.' }
    const answer = want('/v1/standby'), points = newestFirst(answer)
    const confirm = (/** @type {PromotionPlan} */ plan) => [describeLoss(p, plan), describeRollback(plan), newExports(plan), siteDifferences(plan),
      inUseNote(plan) ?? waitingHostsNote(plan) ?? failoverForm(p, plan, points.length > 0 && points[0].name !== point)]
    const pick = pickStep('Choose the recovery point', point, () => points.map(pointOption), 'This site has no recovery point yet.')
    return {
      steps: [{ ...pick, says: 'Take the newest one, unless it has damaged data, as after ransomware.', body: () => whenLoaded(answer, () => pick.body?.()) },
        { title: 'Check what is lost, and fail over', done: hasBegun, says: 'Nothing stops the primary, so switch its guests off if they still run.',
          body: () => [whenLoaded(previewed('/v1/standby/promote', { force: true, point, rollback: isPromoted, dry_run: true }, previewFacts(p)), confirm), otherPointLink()] },
        awaitPromotionStep(p, otherPointLink())],
      end: [promotionNotes(p), otherPointLink(), h('p', {}, `When ${peerOf(p)} works again: `, opens('Failback…', 'standby-failback'))],
    }
  },
}
