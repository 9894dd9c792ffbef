// @ts-check
// The guides that replace a disk or a node.
import { h } from './dom.js'
import { id, once, path } from './api.js'
import { want } from './store.js'
import { bytes, count, shell, span } from './format.js'
import { badge, sentence, table } from './parts.js'
import { form, typed } from './form.js'
import { progressBar, note, pickStep, shortList, waitingNote } from './guide.js'
import { currentChoices, guideHref, saveChoicesWhenDone, opens, saveChoices } from './guide_links.js'
import { beginRun, forgetRun, haltRun, hasStopped, runOf } from './long_operations.js'
import { diskPicker } from './guide_add_disk.js'
import { addNode, isFull, joinTokenForm, pickNode, removeNode } from './guide_nodes.js'
import { rejoinOffer } from './pool_join.js'
import { hasFailed, poolFault } from './status_colors.js'
import { asTitle, poolOf, poolTitle, volumesOn } from './pool_titles.js'
import { consentTo, lastCopiesNote, planOf, sentences } from './evacuation_plan.js'

/** @import { Guide, Member, Pool, Status, Values } from './guide.js' */
/** @import { Plan } from './evacuation_plan.js' */
/** @import { Run } from './long_operations.js' */

/** @type {(node?: string, pool?: string) => string} */
export const poolKey = (node, pool) => `pool ${node} ${pool}`

/** @type {(node: any, pool: any) => any} */
function poolBadge(n, p) {
  const [kind, text] = poolFault(n, p) ?? []
  return kind ? badge(kind, text === p.state ? 'failed' : text) : '' // the list has no space for the text of an error
}

/**
 * pickPool is the step in which users choose a pool.
 * @type {(s: Status, title: string, picked: any) => import('./guide.js').Step}
 */
export const pickPool = (s, title, picked) => pickStep(title, picked, () => s.nodes.flatMap(n => n.pools.map(p => ({
  choices: { node: n.name, pool: p.path }, title: asTitle(poolOf(s, n.name, p.path)),
  state: poolBadge(n, p),
  detail: `${poolTitle(p).endsWith(p.path) ? '' : `${p.path}, `}${p.size > 0 ? `${bytes(p.free)} free of ${bytes(p.size)}, ` : ''}${count(volumesOn(s, n.name, p.path).length, 'volume')}`,
}))), 'No node has a pool.')

/** maxListedCopies is how many of the running copies are listed. */
const maxListedCopies = 8

function runningCopies() {
  const tasks = want('/v1/tasks'), all = (Array.isArray(tasks) ? tasks : []).filter(t => ['resync', 'move'].includes(t.kind) && t.state === 'running')
  return all.length > 0 && h('div', { 'data-key': 'copies' }, table('Running copies', ['Volume', 'To node', 'Progress', 'Time left'], all.slice(0, maxListedCopies).map(t => ({
    key: t.id, cells: [t.volume, t.node, progressBar(`Copy of ${t.volume}`, t.done, t.total), t.eta_seconds >= 1 ? span(t.eta_seconds) : ''] })), ''))
}

/**
 * progress shows how far a replacement is.
 * @type {(s: Status, key: string, r?: Run) => any}
 */
function progress(s, key, r) {
  if (!r) return ''
  const a = r.progress, left = a.bytes_left ?? 0
  const why = r.refusal && [sentence(r.refusal.message), ' ', sentence(r.refusal.hint)]
  if (hasStopped(r)) return [note('bad', 'The cluster refuses to continue. ', why), h('p', {}, h('button', { type: 'button', class: 'small', onclick: () => forgetRun(key) }, 'Start again'))]
  return [progressBar(r.title, r.most - left, r.most, ''),
    waitingNote([a.left && `The old location still has ${count(a.left, 'replica')}.`, a.copying && `${count(a.copying, 'replica is', 'replicas are')} being copied.`,
      left && `${bytes(left)} are left to copy.`].filter(Boolean).join(' ') || 'Taking the last steps …'),
    s.alerts?.some(x => x.kind === 'resync-held' && x.arguments?.paused) && note('busy', 'Nothing is copied while resyncs are paused. ', h('a', { href: '#/tasks' }, 'Resume them under Events')),
    runningCopies(),
    [why, a.stays && `No other node has enough free space for ${shortList(a.stays)}. To make space, ${a.space_hint ?? 'add a disk or a node'}.`,
      a.unreadable && `The last copy of ${shortList(a.unreadable)} is there, and cannot be read.`,
      ...(a.obstacles ?? []).map((/** @type {string} */ text) => `Waiting: ${text}.`)].filter(Boolean).map(text => note('busy', text)),
    h('p', { class: 'hint' }, a.finishes ? 'You can close this tab. The cluster finishes the replacement by itself, and shows it under Events.'
      : 'You can look at other pages, or reload this one. If you close the tab, the copies continue, but the last step waits ' +
      'until somebody starts the same replacement again.'),
    h('p', { 'data-key': 'stop' }, h('button', { type: 'button', class: 'small', onclick: () => a.finishes ? cancel(key, r) : forgetRun(key) }, 'Stop here'))]
}

/**
 * cancel ends a replacement that the cluster would finish by itself. If that is refused, the guide stays and says why.
 * @type {(key: string, r: Run) => Promise<void>}
 */
async function cancel(key, r) {
  const failed = await haltRun(r, () => once('POST', r.call.path.replace(/[^/]*$/, 'drain'), { pool: r.call.body.pool, cancel: true }, id()))
  if (!failed) forgetRun(key)
}

/** @type {Guide} */
export const replaceDisk = {
  title: 'Replace a disk', icon: 'disk', says: 'Replace a disk that is dead, failing or too small, and rebuild its replicas.',
  plan(s, { node, pool }) {
    const key = poolKey(node, pool), run = runOf(key), n = s.nodes.find(x => x.name === node)
    const named = n?.pools.filter(p => p.path === pool) ?? [], old = named.find(hasFailed) ?? named.at(0)
    const plan = n && old ? planOf(n.name, { pool: old.id }) : {}
    const name = (run || old) && asTitle(poolOf(s, node, pool))
    return {
      title: name && `Replace a disk of ${node}`, // the first step names it
      steps: [
        pickPool(s, 'Choose the old disk', name && `${name}${plan.disk ? ` (${plan.disk})` : ''}`),
        { title: 'Put in the new disk, and pick it', done: run?.call.body.by,
          says: [lastCopiesNote(plan), plan.old_disk],
          body: () => n && old && (n.state === 'alive' ? [rejoinOffer(n.name, old, plan), replaceDiskForm(key, n, old, plan)]
            : [note('bad', `${node} does not answer. Start it first.`), opens('Replace the node…', 'replace-node', { node })]) },
        { title: 'Copy the data, and remove the old pool', done: run?.progress.done, says: run ? '' : sentences(plan.replacement, plan.access), body: () => progress(s, key, run) }],
      end: ['The disk is replaced. You can take the old one out.', run?.afterLoss,
        run?.progress.fewer && `There was not enough free space for a new replica of ${shortList(run.progress.fewer)}.`,
        run?.progress.configured && `Take ${pool} out of "pools" in the configuration file of ${node}.`],
    }
  },
}

/** @type {(key: string, n: Member, old: Pool, plan: Plan) => any} */
function replaceDiskForm(key, n, old, plan) {
  const disk = diskPicker(n.name, 'by', n.pools.filter(p => p.id !== old.id && p.state === 'ok' && !p.draining))
  const consent = consentTo(plan), more = { finish: true, ...consent.body }
  // A reinstalled host may have a new pool at the path of the lost one. Then only their ids tell them apart.
  const twin = n.pools.find(p => p.id !== old.id && p.path === old.path), pool = twin ? old.id : old.path
  const by = (/** @type {Values} */ f) => twin && disk.path(f) === twin.path ? twin.id : disk.path(f)
  const call = (/** @type {Values} */ f) => ({ path: path('nodes', n.name, 'replace-pool'), body: { pool, by: by(f), ...more } })
  const what = { title: `Replace ${poolTitle(old)} of ${n.name}`, address: guideHref('replace-disk', { node: n.name, pool: old.path }), afterLoss: plan.after_loss }
  return consent.keyed(form({
    key: `replace-pool-${old.id}`, button: 'Replace', danger: !!consent.ids, fields: [...disk.fields, ...consent.fields], send: call,
    cli: (/** @type {Values} */ f) => `pmsapp pool replace ${shell(n.name)} ${shell(pool)} ${shell(by(f) || 'NEW')}${consent.flag(f)}`,
    done: saveChoicesWhenDone((answer, f) => beginRun(key, { ...what, call: call(f) }, answer)),
  }))
}

/**
 * successors returns the nodes that could take the place of a node. A node that already has replicas of all its volumes
 * cannot.
 * @type {(s: Status, old: Member) => Member[]}
 */
function successors(s, old) {
  const held = s.volumes.filter(v => v.replicas.some(r => r.node === old.name && !r.leaves))
  return s.nodes.filter(n => n.id !== old.id && n.role === old.role && n.state === 'alive' && !n.draining &&
    !(held.length && held.every(v => v.replicas.some(r => r.node === n.name))))
}

/**
 * orderStep asks how to go on in a cluster that has as many nodes as are allowed.
 * @param {Member} old
 */
const orderStep = old => ({
  ...pickStep('Make room for the new machine', false, () => [
    { choices: { full: old.role }, title: `Remove ${old.name} first`, detail: 'Then the new machine joins.' },
    { choices: { full: 'no' }, title: 'No room is needed', detail: `The new machine has joined already, or ${old.name} is only reinstalled.` }], ''),
  says: `The cluster has as many nodes as are allowed, so ${old.name} has to leave before a new machine can join.` })

/**
 * removeFirstPlan replaces a node of a cluster that has no room for the new machine. `full` in the URL is the role of
 * the old node.
 * @type {(s: Status, chosen: import('./guide.js').Choices) => import('./guide.js').Plan}
 */
function removeFirstPlan(s, { node, was, full }) {
  const nodes = s.nodes.filter(n => n.name !== node || was === `${node} ${n.id}`) // the new machine may have the old name
  const isRemoved = !nodes.some(n => n.name === node)
  const [pick, ...removal] = removeNode.plan({ ...s, nodes }, { node, removed: isRemoved ? '1' : '' }).steps
  const had = currentChoices().had ?? s.nodes.filter(n => n.name !== node).map(n => n.name).join()
  saveChoices({ had })

  const joining = addNode.plan(isRemoved ? s : { ...s, nodes: nodes.filter(n => n.name !== node) }, { had, witness: full === 'witness' ? '1' : '' }).steps
  return {
    title: `Replace ${node}`,
    steps: [pick, ...removal, ...joining],
    end: [`${node} is replaced. Its disk still holds valid cluster keys.`, h('p', {}, opens('Change the keys…', 'new-keys', {}, true))],
  }
}

/** @type {Guide} */
export const replaceNode = {
  title: 'Replace a node', icon: 'nodes', says: 'Let a new machine take the place of one that is dead or old.',
  plan(s, { node, was, full }) {
    const key = `node ${node}`, run = runOf(key), old = s.nodes.find(n => n.name === node), name = (run || old) && node
    // A reinstalled machine joins under the old name, with a new id.
    if (old && !was?.startsWith(`${node} `)) saveChoices({ was: was = `${node} ${old.id}`, full: full = isFull(s) && !run ? 'ask' : '' })
    if (old && full === 'ask') return { title: `Replace ${node}`, steps: [pickNode(s, 'Choose the old node', node), orderStep(old)] }
    if (full === 'storage' || full === 'witness') return removeFirstPlan(s, { node, was, full })
    if (old && !run && was !== `${node} ${old.id}`) {
      return { title: `Replace ${node}`, steps: [],
        end: [`${node} has joined again, and has taken its old place. Its replicas resync.`,
          'If its old system disk leaves your control, change the keys.',
          h('p', {}, opens('Change the keys…', 'new-keys'))] }
    }
    const others = old ? successors(s, old) : [], witness = old?.role === 'witness'
    const plan = old && !witness && !run ? planOf(old.name) : {}
    return {
      title: name && `Replace ${name}`,
      steps: [
        pickNode(s, 'Choose the old node', name),
        { title: 'Let the new machine join', done: !!run || shortList(others.map(n => n.name)),
          says: [lastCopiesNote(plan), `Install pmsApp there, and give it another name${witness ? '' : ' and a disk'}.`,
            name && `If you have reinstalled ${name}, keep its name and address instead. Its set-up asks whether it is ${name}, and then it takes its old place, without the steps below.`],
          body: () => [joinTokenForm(witness), waitingNote('Waiting for the machine to join …')] },
        { title: 'Start the replacement', done: run && `${run.call.body.by} takes its place.`, body: () => old && replaceNodeForm(key, old, others, plan),
          says: [others.length > 0 && lastCopiesNote(plan), sentences(plan.replacement, plan.access), `In the end ${name ?? 'the old node'} is removed from the cluster permanently.`,
            old && want(`/v1/what-if?${new URLSearchParams({ command: 'node-remove', node: old.name })}`)?.locks] },
        { title: 'Copy the data, and remove the old node', done: run?.progress.done, body: () => progress(s, key, run) }],
      end: [`${node} is replaced. Its disk still holds valid cluster keys.`, run?.afterLoss, h('p', {}, opens('Change the keys…', 'new-keys', {}, true))],
    }
  },
}

/** @type {(key: string, old: Member, others: Member[], plan: Plan) => any} */
function replaceNodeForm(key, old, others, plan) {
  const consent = consentTo(plan), more = { finish: true, ...consent.body }
  const call = (/** @type {Values} */ f) => ({ path: path('nodes', old.name, 'replace'), body: { by: f.by, remove: true, ...more } })
  const what = { title: `Replace ${old.name}`, address: guideHref('replace-node', { node: old.name }), afterLoss: plan.after_loss }
  return consent.keyed(form({
    key: `replace-node-${old.id}`, button: `Replace ${old.name}`, danger: true, send: call,
    fields: [{ name: 'by', label: 'New node', type: 'radios', value: others.length === 1 ? others[0].name : '',
      options: others.map(n => [n.name, n.name, n.role === 'witness' ? '' : `${count(n.pools.length, 'pool')}, ${count(n.replicas, 'replica')}`]) }, ...consent.fields, typed(old.name)],
    cli: (/** @type {Values} */ f) => `pmsapp node replace ${shell(old.name)} ${shell(f.by || 'NEW')}${consent.flag(f)}`,
    done: saveChoicesWhenDone((answer, f) => beginRun(key, { ...what, call: call(f) }, answer)),
  }))
}
