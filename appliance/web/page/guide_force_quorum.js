// @ts-check
// The forms of the guide "Force quorum", and the guide "Find nodes at new addresses".
import { h } from './dom.js'
import { count, shell } from './format.js'
import { table, whenLoaded } from './parts.js'
import { form } from './form.js'
import { note, previewed, shortList, waitingNote, healthFingerprint } from './guide.js'
import { sheetNeededWarning } from './encryption_sheet.js'
import { actionButtons } from './warning_remedies.js'
import * as rules from './rules.js'

/** @import { Alone, ForcedAll } from '../api_types.js' */
/** @import { Forms, Guide, Status, Values } from './guide.js' */

/** @type {Forms} */
export const quorumForms = {
  'force-quorum': s => forceQuorumForm(s, false),
  'new-cluster': s => forceQuorumForm(s, true),
  'rejoin': s => h('p', { class: 'row' }, s.alerts.filter(a => ['superseded', 'split-brain'].includes(a.kind)).map(a => actionButtons(a, s))),
  'force-all': s => whenLoaded(previewed('/v1/cluster/force-volumes', {}, healthFingerprint(s) + s.volumes.map(v => v.served)), forceAllForm),
}

/**
 * checklist has a box for each text, and each has to be ticked.
 * @param {any[]} texts
 */
export const checklist = (...texts) => texts.filter(Boolean).map((label, i) => ({ name: `sure${i}`, type: 'check', label,
  check: (/** @type {boolean} */ isTicked) => isTicked ? '' : 'Make sure of this first.' }))

/** @type {(s: Status, anew: boolean) => any} */
const forceQuorumForm = (s, anew) => whenLoaded(previewed('/v1/cluster/alone', { anew, partly: true }, healthFingerprint(s)), (/** @type {Alone} */ plan) => {
  const others = shortList(plan.others?.map(n => n.name) ?? [plan.without]), partly = !!plan.waiting

  return [plan.loss && note('bad', plan.loss),
    plan.waiting ? note('busy', `This node lacks writes of ${shortList(plan.waiting.map(w => w.volume))}, which will stay unavailable.`)
      : !anew && note('good', 'This node has all writes of all volumes.'),
    sheetNeededWarning(plan),
    form({
      key: `alone-${partly}`, button: 'Force quorum', danger: true,
      fields: checklist(`pmsApp is off on ${others}, and not just unreachable`, 'Nobody has forced quorum there',
        anew && 'All guests are stopped, and I accept that writes may be lost'),
      send: () => ({ path: '/v1/cluster/alone', body: { anew, other_is_off: true, partly } }),
      cli: () => `pmsapp cluster force-quorum${anew ? ' --new-cluster' : ''}${partly ? ' --partial' : ''}`,
    })]
})

/** @param {ForcedAll} plan */
function forceAllForm({ agreed, absent }) {
  const ids = agreed.map(v => v.id)

  return [table('Volumes whose replicas agree', ['Volume', 'Goes on with the replica on'], agreed.map(v => ({ key: v.id, cells: [v.volume, v.replica] })), ''),
    agreed.some(v => v.share) && h('p', {}, 'Shares have the files that the catalog of the survivor lists. If that lacks the last changes, newer files are gone, and older ones may contain their data.'),
    form({
      key: `force-all-${ids.join()}`, button: `Force ${count(ids.length, 'volume')}`, danger: true,
      fields: checklist(absent && `pmsApp is off on ${shortList(absent)}`),
      send: () => ({ path: '/v1/cluster/force-volumes', body: { confirm: ids } }), cli: () => 'pmsapp volume force --all',
    })]
}

/** @type {Guide} */
export const findNodes = {
  title: 'Find nodes at new addresses', icon: 'link', says: 'Tell this node where the others are, after the addresses of all nodes have changed.',
  plan: s => ({
    steps: [{ title: 'Enter the new addresses', done: !!s.leader, says: 'The nodes recognize each other by their keys, and then elect a leader.', body: () => [form({
      key: 'meet', button: 'Find the nodes', fields: [{ name: 'addresses', label: 'Addresses of the other nodes', type: 'lines', check: rules.needed, hint: 'One on each line' }],
      send: (/** @type {Values} */ f) => ({ path: '/v1/cluster/meet', body: f }),
      cli: (/** @type {Values} */ f) => `pmsapp cluster rediscover ${f.addresses.map(shell).join(' ') || 'ADDRESS'}`,
    }), waitingNote('Waiting for a leader …')] }],
    end: `${s.leader} leads, so the nodes have found each other.`,
  }),
}
