// @ts-check
// The guides that add a node, remove one, and hand the leadership over.
import { h } from './dom.js'
import { change, path } from './api.js'
import { want } from './store.js'
import { count, shell, time } from './format.js'
import { line, loading, press, sentence, table, whenLoaded } from './parts.js'
import { asks, form, typed } from './form.js'
import { note, pickStep, shortList, waitingNote } from './guide.js'
import { saveChoicesWhenDone, opens, saveChoices } from './guide_links.js'
import { nodeBadge } from './guide_add_disk.js'
import { homeStep } from './home_addresses.js'
import { bulkAction } from './bulk_action.js'
import { adminTokenChoice, consentTo, lastCopiesNote, planOf, sentences } from './evacuation_plan.js'

/** @import { Guide, Member, Status, Step, Values } from './guide.js' */
/** @import { Plan } from './evacuation_plan.js' */

/**
 * pickNode is the step in which users choose a node.
 * @type {(s: Status, title: string, picked: any) => Step}
 */
export const pickNode = (s, title, picked) => pickStep(title, picked, () => s.nodes.map(n => ({ choices: { node: n.name }, title: n.name,
  state: nodeBadge(n), detail: n.role === 'witness' ? 'witness' : count(n.replicas, 'replica') })), 'There are no nodes.')

/**
 * joinTokenForm makes a join token for a new machine, and says how to use it. The token is shown only once, so the
 * element has `data-keep`, and updates of the page do not remove it.
 */
export function joinTokenForm(witness = false) {
  const place = h('div', { 'aria-live': 'polite' })
  return h('div', { 'data-keep': 'token', 'data-key': 'token' }, form({
    key: 'token', button: 'Create join token', fields: [{ name: 'witness', label: 'For a witness, which votes and stores no data', type: 'check', value: witness }],
    send: (/** @type {Values} */ f) => ({ path: '/v1/tokens', body: f }), cli: (/** @type {Values} */ f) => `pmsapp node token${f.witness ? ' --witness' : ''}`,
    done: (/** @type {{token: string}} */ made, /** @type {Values} */ f) => place.replaceChildren(
      h('p', {}, 'The token is valid for one machine, and for one hour. Paste it into the set-up page of that machine',
        f.witness ? ', and tick "This machine is a witness" there:' : ':'),
      line(made.token),
      h('p', {}, 'Or run this command there, paste the token, and then start the service pmsapp:'), line(`pmsapp join${f.witness ? ' --witness' : ''} -`)),
  }), place)
}

/** unusedTokens lists the join tokens that a machine could still use, and offers to end them. */
function unusedTokens() {
  const all = want('/v1/tokens'), open = (Array.isArray(all) ? all : []).filter(t => !t.used && new Date(t.expires) > new Date())
  return open.length ? h('div', { 'data-key': 'unused' }, h('h3', {}, 'Unused tokens'), table('Join tokens', ['Token', 'For', 'Valid until', ''], open.map(t => ({
    key: t.id, cells: [t.id, t.witness ? 'a witness' : 'a storage node', time(t.expires), asks({ text: 'Revoke', key: `end-token-${t.id}`, title: `Revoke the join token ${t.id}`,
      says: 'No machine can join with it afterwards.', change: { method: 'DELETE', path: path('tokens', t.id) }, cli: `pmsapp node token --revoke ${shell(t.id)}` })] })), '')) : ''
}

/** maxNodes is the size of the largest cluster. */
const maxNodes = 7

/**
 * isFull tells whether no new machine can join. A node of a former cluster still can, under its old name.
 * @param {Status} s
 */
const isFull = s => s.nodes.length >= maxNodes && !s.nodes.some(n => n.state === 'not joined')

/** @param {number} votes */
const evenVotesNote = votes => [4, 6].includes(votes) && `${votes} votes survive no more failures than ${votes - 1}. With a witness as one more vote, one more node may fail.`

const clusterIsFull = () => [note('bad', `The cluster has ${maxNodes} nodes already, and no more are allowed. Take a node out first.`),
  h('p', { class: 'row' }, opens('Replace a node…', 'replace-node', {}, true), opens('Remove a node…', 'remove-node'))]

/** @type {Guide} */
export const addNode = {
  title: 'Add a node', icon: 'witness', says: 'Let a storage node join, or a witness: a small machine that has a vote and no data.',
  plan(s, { witness, had }) {
    if (!had) saveChoices({ had: had = s.nodes.map(n => n.name).join() })
    const fresh = s.nodes.find(n => !had.split(',').includes(n.name)), votes = s.nodes.filter(n => n.voter).length
    return {
      steps: [
        { title: 'Let the machine join', done: fresh && `${fresh.name} has joined.`, says: 'Install pmsApp there. It needs a token of this cluster.',
          body: () => isFull(s) ? clusterIsFull() : [joinTokenForm(!!witness), waitingNote('Waiting for the machine to join …'), unusedTokens()] },
        { title: 'Wait until it runs', done: fresh?.state === 'alive', says: 'It gets the catalog from the leader.', body: () => waitingNote(`Waiting for ${fresh?.name} …`) },
        { title: 'Give it a disk', done: fresh?.role === 'witness' ? 'A witness needs none.' : !!fresh?.pools.length, says: 'A storage node needs a pool for its replicas.',
          body: () => opens('Add a disk…', 'add-disk', { node: fresh?.name }, true) },
        ...(fresh ? fresh.role === 'witness' : witness) ? [] : [homeStep(fresh?.name)]],
      end: [`${fresh?.name} is a member of the cluster, which has ${count(votes, 'vote')} now.`, evenVotesNote(votes), !s.volumes.length && h('a', { href: '#/start' }, 'Continue with the first steps')],
    }
  },
}

/** @type {Guide} */
export const removeNode = {
  title: 'Remove a node', icon: 'trash', says: 'Take a node out of the cluster.',
  plan(s, { node, removed }) {
    const n = s.nodes.find(x => x.name === node), name = (n || removed) && node
    const plan = n && n.role !== 'witness' ? planOf(n.name) : {}, isOffline = !!n && n.state !== 'alive'
    const says = [lastCopiesNote(plan), sentences(plan.evacuation, !plan.stays && plan.access || '')]

    return {
      title: name && `Remove ${name}`,
      steps: [
        pickNode(s, 'Choose the node', name),
        ...isOffline || !n && removed ? [] : [{ title: 'Evacuate its replicas', says, done: !n?.replicas, body: () => n && drainStepBody(s, n, plan) }],
        { title: 'Remove it from the cluster', done: !n, body: () => n && removeStepBody(n, plan),
          says: [...isOffline || !n?.replicas ? says : [], 'Do this only if the machine never comes back. Otherwise it has to join again, with empty pools.'] }],
      end: [`${node} is removed. Keep its disks until the overview shows no warning. They still hold valid cluster keys.`,
        h('p', { class: 'row' }, opens('Change the keys…', 'new-keys', {}, true), opens('Add a node…', 'add-node'))],
    }
  },
}

/** @param {Member} n */
export const cancelDrainButton = n => asks({ text: 'Keep the node', key: `undrain-${n.id}`, title: `Stop moving the replicas of ${n.name}`, danger: false,
  says: 'Replicas that have not moved yet stay, and the node gets new ones again.',
  change: { path: path('nodes', n.name, 'drain'), body: { cancel: true } }, cli: `pmsapp node drain ${shell(n.name)} --cancel` })

/**
 * offersWithoutSpace has what can be done with replicas that no other node can take.
 * @type {(n: Member, stays: NonNullable<Plan['stays']>) => any}
 */
function offersWithoutSpace(n, stays) {
  const steps = stays.map(v => ({ name: v.name, run: () => change('DELETE', path('volumes', v.id, 'replicas', n.name)),
    cli: () => `pmsapp volume replica remove ${shell(v.id)} --node ${shell(n.name)}` }))
  const remove = () => bulkAction(`Remove ${count(steps.length, 'replica')} from ${n.name}`, ['Each of these volumes then has one copy fewer.'], steps,
    { key: `strip-${n.id}`, button: 'Remove replicas' })

  return [h('p', {}, 'Let a new machine take its place, or go on with one copy fewer.'),
    h('p', { class: 'row' }, opens('Replace the node…', 'replace-node', { node: n.name }, true),
      press(`Remove ${count(steps.length, 'replica')}…`, remove, true, 'DELETE /v1/volumes/{name}/replicas/{node}'))]
}

/** @type {(s: Status, n: Member, plan: Plan) => any} */
function drainStepBody(s, n, plan) {
  if (!n.draining && plan.stays) return offersWithoutSpace(n, plan.stays)
  if (!n.draining && !plan.last_copies && !plan.refused) return loading()
  if (!n.draining) {
    return form({ key: `drain-${n.id}`, button: `Move ${count(n.replicas, 'replica')}`,
      send: () => ({ path: path('nodes', n.name, 'drain'), body: {} }), cli: () => `pmsapp node drain ${shell(n.name)}` })
  }
  const stuck = s.alerts?.find(a => a.kind === 'draining' && a.subject?.name === n.name)?.arguments?.no_room
  return [waitingNote(`${count(n.replicas, 'replica')} left.`), stuck && note('busy', `No other node has enough free space for ${shortList(stuck)}.`),
    h('p', { class: 'row' }, stuck && opens('Add a node…', 'add-node'), cancelDrainButton(n))]
}

/** @type {(n: Member, plan: Plan) => any} */
function removeStepBody(n, plan) {
  const consent = consentTo(plan)
  const effect = want(`/v1/what-if?${new URLSearchParams({ command: 'node-remove', node: n.name })}`), refused = want(path('nodes', n.name, 'removal') + consent.query)?.refused
  return [refused ? note('bad', sentence(refused.message), ' ', sentence(refused.hint)) : effect?.text && note('busy', effect.text),
    plan.stays && h('p', {}, opens('Replace the node instead…', 'replace-node', { node: n.name })),
    consent.keyed(form({ key: `remove-node-${n.id}`, button: `Remove ${n.name}`, danger: true, fields: [...consent.fields, adminTokenChoice.field, typed(n.name)],
      send: (/** @type {Values} */ f) => ({ method: 'DELETE', path: path('nodes', n.name) + adminTokenChoice.query(consent.query, f) }),
      cli: (/** @type {Values} */ f) => `pmsapp node remove ${shell(n.name)}${consent.flag(f)}${adminTokenChoice.flag(f)}`,
      done: saveChoicesWhenDone(() => {
        consent.tell()
        return { removed: '1' }
      }) })), n.draining && h('p', {}, cancelDrainButton(n))]
}

/** @type {Guide} */
export const handOver = {
  title: 'Transfer leadership', icon: 'right', says: 'Let another node lead, and take the virtual address.',
  plan: (s, { from }) => ({
    steps: [
      { title: 'Choose the new leader', done: !!from, says: `${s.leader || 'No node'} leads now. Hosts notice a pause of less than a second.`, body: () => {
        const others = s.nodes.filter(n => n.role === 'storage' && n.state === 'alive' && !n.leader)
        return [whenLoaded(want('/v1/leader/beside'), beside => beside.on ? h('p', { class: 'hint' }, 'The leadership may move again by itself, to the node on the machine of the busiest host.') : ''),
          h('div', { 'data-key': 'hand-over' }, form({ key: 'hand-over', button: 'Transfer', done: saveChoicesWhenDone(() => ({ from: s.leader })),
            fields: [{ name: 'to', label: 'New leader', type: 'radios', optional: true, value: '',
              options: [['', 'The best node', 'It can serve the most volumes.'], ...others.map(n => [n.name, n.name])] }],
            send: (/** @type {Values} */ f) => ({ path: '/v1/leader/transfer', body: f }), cli: (/** @type {Values} */ f) => `pmsapp hand-over${f.to ? ` ${shell(f.to)}` : ''}` }))]
      } },
      { title: 'Wait for the new leader', done: !!s.leader, body: () => waitingNote('The nodes are electing it …') }],
    end: `${s.leader} leads.`,
  }),
}
