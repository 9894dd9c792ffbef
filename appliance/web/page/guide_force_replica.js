// @ts-check
// The forms of the guide "Force an older replica", and the guide "Force unexport", which gives a volume up.
import { h } from './dom.js'
import { path } from './api.js'
import { shell, time } from './format.js'
import { badge, capital, whenLoaded } from './parts.js'
import { form, typed } from './form.js'
import { note, pickStep, previewed, healthFingerprint } from './guide.js'
import { saveChoicesWhenDone, opens } from './guide_links.js'
import { checklist } from './guide_force_quorum.js'
import { isAvailable } from './volume_columns.js'
import { nameOf } from './volume_owners.js'

/** @import { Forced, ForceReplica } from '../api_types.js' */
/** @import { Choices, Forms, Guide, Status, Values } from './guide.js' */

/** @type {(s: Status, picked?: string) => import('./guide.js').Step} */
const pickUnavailableVolume = (s, picked) => pickStep('Choose the volume', picked, () => s.volumes.filter(x => !x.served || !isAvailable(x)).map(x => ({
  choices: { volume: x.name }, title: nameOf(x), detail: x.reason || x.holding })), 'All volumes are available.')

/** @param {string} [text] */
const dangerNote = text => text ? note('bad', capital(text)) : ''

/** @type {Forms} */
export const replicaForms = {
  'pick-volume': s => pickUnavailableVolume(s).body?.(),
  'pick-replica': (s, { volume }) => whenLoaded(previewed(path('volumes', volume, 'force'), { replica: '' }, healthFingerprint(s)), all => [
    h('p', {}, capital(all.advice)), pickStep('Replica', false, () => (all.replicas ?? []).map(replicaOption), 'No replica was found.').body?.()]),
  'force-replica': forceForm,
}

/** @param {ForceReplica} r */
const replicaOption = r => ({ choices: { node: r.node, pool: r.pool }, title: `${r.pool} on ${r.node}`,
  state: r.why ? badge('bad', 'cannot be used') : r.recommended ? badge('good', 'recommended') : r.incomplete ? badge('busy', 'incomplete') : '',
  detail: r.why ?? (r.in_sync ? 'in sync' : r.left ? `in sync until ${time(r.left)}` : 'not in sync') })

/** @type {(s: Status, chosen: Choices) => any} */
function forceForm(s, { volume, node, pool }) {
  const at = path('volumes', volume, 'force')

  return whenLoaded(previewed(at, { replica: node, pool, incomplete: true }, healthFingerprint(s)), (/** @type {Forced} */ plan) => [
    [plan.why, plan.loss, plan.running].map(dangerNote),
    form({
      key: `force-${volume}-${node}-${pool}`, button: 'Force this replica', danger: true,
      fields: [{ name: 'incomplete', type: 'check', label: 'Accept an incomplete replica, which mixes data of different times' },
        ...checklist(plan.hosts && `Nothing uses the volume on ${plan.hosts.join(', ')}, although it is logged in`), typed(volume)],
      send: (/** @type {Values} */ f) => ({ path: at, body: { replica: node, pool, incomplete: f.incomplete, confirm: f.confirm } }),
      cli: (/** @type {Values} */ f) => `pmsapp volume force ${shell(volume)} --replica ${shell(node)} --pool ${shell(pool)}${f.incomplete ? ' --incomplete' : ''}`,
    })])
}

/** @type {Guide} */
export const forceUnexport = {
  title: 'Force unexport', icon: 'cross', says: 'Give up an unavailable volume: remove its exports, and delete it.',
  plan(s, { volume, withdrawn, deleted }) {
    const v = s.volumes.find(x => x.name === volume), at = path('volumes', volume, 'withdraw'), kind = v?.share ? 'share' : 'volume'

    return {
      title: v && `Give up ${volume}`,
      steps: [
        pickUnavailableVolume(s, v || deleted ? volume : ''),
        { title: 'Remove its exports', done: !!withdrawn || !v?.lun && !v?.maps?.length && !v?.share, says: 'Hosts that wait for the volume then get errors. Its data is not changed.',
          body: () => whenLoaded(previewed(at, {}, healthFingerprint(s)), plan => [dangerNote(plan.running), form({
            key: `withdraw-${v?.id}`, button: 'Remove the exports', danger: true, fields: [typed(volume)], done: saveChoicesWhenDone(() => ({ withdrawn: '1' })),
            send: (/** @type {Values} */ f) => ({ path: at, body: f }), cli: () => `pmsapp volume force-unexport ${shell(volume)}` })]) },
        { title: 'Delete it', done: !!deleted, says: 'This is final, even if its disk comes back. Its backups stay.', body: () => form({
          key: `give-up-${v?.id}`, button: 'Delete for good', danger: true, fields: [typed(volume)], done: saveChoicesWhenDone(() => ({ deleted: '1' })),
          send: () => ({ method: 'DELETE', path: `${path(`${kind}s`, volume)}?purge=1` }), cli: () => `pmsapp ${kind} delete ${shell(volume)} --purge` }) }],
      end: [`${volume} is deleted.`, h('p', {}, opens('Restore a backup…', 'restore'))],
    }
  },
}
