// @ts-check
// The forms of the guides that replace a disk or a node.
import { h } from './dom.js'
import { path } from './api.js'
import { want } from './store.js'
import { bytes, shell } from './format.js'
import { badge } from './parts.js'
import { form, typed } from './form.js'
import { pickStep } from './guide.js'
import { diskPicker } from './guide_add_disk.js'
import { joinTokenForm, pickNode } from './guide_nodes.js'
import { rejoinOffer } from './pool_join.js'
import { poolFault } from './status_colors.js'
import { asTitle, poolOf } from './pool_titles.js'
import { adminTokenChoice, consentTo, forgetPlan, planBlock, planOf } from './evacuation_plan.js'

/** @import { Emptying } from '../api_types.js' */
/** @import { Choices, Forms, Status, Values } from './guide.js' */

/** @type {Forms} */
export const replaceForms = {
  'pick-node': s => pickNode(s, 'Node', false).body?.(),
  'pick-pool': poolList,
  'join-token': (s, { node, role }) => joinTokenForm((s.nodes.find(n => n.name === node)?.role ?? role) === 'witness'),
  'replace-disk': replaceDiskForm,
  'replace-node': replaceNodeForm,
  'stop-replacement': stopForm,
}

/** @param {Status} s */
function poolList(s) {
  return pickStep('Pool', false, () => s.nodes.flatMap(n => n.pools.map(p => {
    const fault = poolFault(n, p)

    return { choices: { node: n.name, pool: p.path }, title: asTitle(poolOf(s, n.name, p.path)), state: fault && badge(...fault),
      detail: p.size > 0 && `${bytes(p.free)} free of ${bytes(p.size)}` }
  })), 'No node has a pool.').body?.()
}

/**
 * orderForm is a form that lets the leader replace something, with the consent to the loss in its plan.
 * @type {(plan: import('./evacuation_plan.js').Plan, f: {path: string, body: (f: Values) => object, cli: (f: Values) => string, fields: object[]} & Values) => any}
 */
function orderForm(plan, f) {
  const consent = consentTo(plan)

  return [planBlock(plan, x => [x.disk && `The old disk is ${x.disk}.`, x.old_disk, x.replacement, x.access]), consent.keyed(form({
    danger: !!consent.ids, ...f, fields: [...consent.fields, ...f.fields],
    send: (/** @type {Values} */ values) => ({ path: f.path, body: { ...f.body(values), finish: true, ...consent.body } }),
    cli: (/** @type {Values} */ values) => f.cli(values) + consent.flag(values),
    left: (/** @type {Emptying} */ a) => a.done || a.finishes ? '' : 'The cluster could not begin yet. Try again in a moment.',
    done: consent.tell,
  }))]
}

/** @type {(s: Status, chosen: Choices) => any} */
function replaceDiskForm(s, { node = '', id }) {
  const pools = s.nodes.find(n => n.name === node)?.pools ?? [], old = pools.find(p => p.id === id)
  if (!old) {
    forgetPlan(node, { pool: id })
    return ''
  }

  const others = pools.filter(p => p !== old), plan = planOf(node, { pool: id })
  const disk = diskPicker(node, 'by', others.filter(p => p.state === 'ok' && !p.draining))

  // A reinstalled host may have a new pool at the path of the lost one. Then only their ids tell them apart.
  const twin = others.find(p => p.path === old.path), pool = twin ? id : old.path
  const by = (/** @type {Values} */ f) => twin && disk.path(f) === twin.path ? twin.id : disk.path(f)

  return [rejoinOffer(node, old, plan), orderForm(plan, {
    key: `replace-pool-${id}`, button: 'Replace', fields: disk.fields,
    path: path('nodes', node, 'replace-pool'), body: f => ({ pool, by: by(f) }),
    cli: f => `pmsapp pool replace ${shell(node)} ${shell(pool)} ${shell(by(f) || 'NEW')}`,
  })]
}

/** @type {(s: Status, chosen: Choices) => any} */
function replaceNodeForm(_, { node = '', by }) {
  return [h('p', {}, `${by} takes the place of ${node}, which is then removed from the cluster permanently. `,
    want(`/v1/what-if?${new URLSearchParams({ command: 'node-remove', node })}`)?.locks),
  orderForm(planOf(node), {
    key: `replace-node-${node}-${by}`, button: `Replace ${node}`, danger: true, fields: [adminTokenChoice.field, typed(node)],
    path: path('nodes', node, 'replace'), body: f => ({ by, remove: true, keep_admin_token: f.keep_admin_token || undefined }),
    cli: f => `pmsapp node replace ${shell(node)} ${shell(by)}${adminTokenChoice.flag(f)}`,
  })]
}

/** @type {(s: Status, chosen: Choices) => any} */
function stopForm(_, { node, pool }) {
  return form({
    key: 'stop-replacement', button: 'Stop here', danger: true,
    send: () => ({ path: path('nodes', node, 'drain'), body: { pool, cancel: true } }),
    cli: () => `pmsapp ${pool ? `pool evacuate ${shell(node)} ${shell(pool)}` : `node drain ${shell(node)}`} --cancel`,
    done: () => { location.hash = '#/repairs' },
  })
}
