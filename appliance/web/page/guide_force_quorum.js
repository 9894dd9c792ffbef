// @ts-check
// The guides for a cluster without quorum: "Force quorum" with two nodes, and "Find nodes at new addresses".
import { h } from './dom.js'
import { elsewherePlan, newClusterPlan, recoveryOf } from './guide_force_quorum_new_cluster.js'
import { shell } from './format.js'
import { form } from './form.js'
import { whenLoaded, note, previewed, shortList, waitingNote, healthFingerprint } from './guide.js'
import { sheetNeededWarning } from './encryption_sheet.js'
import { saveChoicesWhenDone, opens } from './guide_links.js'
import * as rules from './rules.js'

/** @import { Guide, Values } from './guide.js' */

/** @type {Guide} */
export const forceQuorum = {
  title: 'Force quorum', icon: 'warning', says: 'Let the running nodes serve the volumes, if half of the nodes or more are gone for good.',
  plan(s, chosen) {
    const { without, left } = chosen, recovery = recoveryOf(s)
    if (recovery && recovery.chosen !== s.answered_by && !left) return elsewherePlan(s, recovery)
    if (s.nodes.length > 2 && !without) return newClusterPlan(s, chosen)
    const other = s.nodes.find(n => n.voter && n.name !== s.answered_by)?.name ?? without ?? 'the other node'
    if (s.leader && !without) return { steps: [], end: `${s.leader} is the leader, so the cluster has quorum.` }
    return {
      title: `Force quorum without ${other}`,
      steps: [
        { title: `Make sure that ${other} is off, and force quorum`, done: !!s.leader, body: () => whenLoaded(previewed('/v1/cluster/alone', { partly: true }, healthFingerprint(s)), confirmForm),
          says: [`Start ${other} if you can: no data is lost, and this step ends by itself.`,
            `Otherwise ${s.answered_by} takes the only vote. From then on, new writes have only one copy. This needs the admin token or the token of this node, because users cannot log in now.`] }],
      end: [`${s.leader} leads. When ${without} is repaired, just start it: it resyncs, and votes again.`,
        h('p', {}, opens(`Replace ${without}…`, 'replace-node', { node: without }))],
    }
  },
}

/** @param {{without: string, waiting?: {volume: string}[], needs_sheet?: boolean}} plan */
function confirmForm(plan) {
  const { without, waiting } = plan
  const mustBeTicked = (/** @type {boolean} */ is) => is ? '' : 'Make sure of this first.'
  return [waiting ? note('busy', `This node lacks writes of ${shortList(waiting.map(w => w.volume))}. These stay unavailable until ${without} is back.`) : note('good', 'This node has all writes of all volumes.'),
    sheetNeededWarning(plan),
    form({ key: `alone-${!!waiting}`, button: 'Force quorum', danger: true, fields: [
      { name: 'off', type: 'check', label: `${without} is switched off, and not just unreachable from this node`, check: mustBeTicked },
      { name: 'only', type: 'check', label: `Nobody has forced quorum on ${without}`, check: mustBeTicked }],
    send: () => ({ path: '/v1/cluster/alone', body: { other_is_off: true, partly: !!waiting } }),
    cli: () => `pmsapp cluster force-quorum${waiting ? ' --partial' : ''}`, done: saveChoicesWhenDone(() => ({ without })) })]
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
