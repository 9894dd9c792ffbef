// @ts-check
// The forms of the guide "Force quorum", and the guide "Find nodes at new addresses".
import { h } from './dom.js'
import { id, once } from './api.js'
import { count, shell } from './format.js'
import { line, table, whenLoaded } from './parts.js'
import { form } from './form.js'
import { logins } from './login.js'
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
function forceQuorumForm(s, anew) {
  const answer = previewed('/v1/cluster/alone', { anew, partly: true }, healthFingerprint(s))

  return answer?.refused?.code === 'no-leader' ? tokenForm() : whenLoaded(answer, plan => confirmationForm(plan, anew))
}

/** tokenForm lets a user go on with a token that the node can check without a leader. The guide stays open. */
const tokenForm = () => [
  note('busy', 'Without a quorum, your rights cannot be checked. Paste the admin token, or what this command prints on this node. On an appliance, log in to the console as "token".'),
  line('cat /var/lib/pmsapp/node.token'),
  form({
    key: 'quorum-token', button: 'Continue with the token', fields: [{ name: 'token', label: 'Token', type: 'password' }],
    run: async (/** @type {Values} */ f) => {
      await once('POST', '/session', { token: f.token.replace(/[\s>"']/g, '') }, id())
      logins.postMessage('')
      location.reload()
    },
  })]

/** @type {(plan: Alone, anew: boolean) => any} */
function confirmationForm(plan, anew) {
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
}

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
