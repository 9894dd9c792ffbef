// @ts-check
// The guide that forces all volumes whose replicas agree, after a forced quorum has begun a new cluster.
import { h } from './dom.js'
import { count } from './format.js'
import { capital, table } from './parts.js'
import { form } from './form.js'
import { whenLoaded, note, previewed, shortList, healthFingerprint } from './guide.js'
import { hrefWithChoices, saveChoicesWhenDone, opens } from './guide_links.js'

/** @import { Choices, Guide, Status, Step } from './guide.js' */
/** @typedef {{agreed: {volume: string, id: string, replica: string, share?: boolean}[], left: {volume: string, why: string}[], absent?: string[]}} Preview */

/** @param {Preview} plan */
function agreedForm({ agreed, absent = [] }) {
  if (!agreed.length) {
    return [note('busy', 'No volume has replicas that all answer and agree. Let the survivors rejoin first.'),
      h('p', {}, h('a', { class: 'button small', href: hrefWithChoices({ forced: '1' }) }, 'Continue'))]
  }

  const ids = agreed.map(v => v.id)
  const off = { name: 'off', type: 'check', label: `${shortList(absent)} ${absent.length === 1 ? 'is' : 'are'} switched off`,
    check: (/** @type {boolean} */ is) => is ? '' : 'Make sure of this first.' }
  return [table('Volumes whose replicas agree', ['Volume', 'Goes on with the replica on'], agreed.map(v => ({ key: v.id, cells: [v.volume, v.replica] })), ''),
    agreed.some(v => v.share) && h('p', {}, 'Shares have the files that the catalog of the survivor lists. If that lacks the last changes, newer files are gone, and older ones may contain their data.'),
    form({ key: `force-all-${ids.join()}`, button: `Force ${count(ids.length, 'volume')}`, danger: true, fields: absent.length ? [off] : [],
      send: () => ({ path: '/v1/cluster/force-volumes', body: { confirm: ids } }), cli: () => 'pmsapp volume force --all',
      done: saveChoicesWhenDone(() => ({ forced: '1' })) })]
}

/** @param {Preview} plan */
const leftTable = ({ left }) => left.length > 0 && table('Volumes that need your choice', ['Needs your choice', 'Why', ''], left.map(v => ({
  key: v.volume, cells: [v.volume, capital(v.why), opens('Choose a replica…', 'force', { volume: v.volume })] })), '')

/** @type {(s: Status, chosen: Choices) => Step} */
export const forceAllStep = (s, { forced }) => ({
  title: 'Force the volumes whose replicas agree', done: !!forced || s.volumes.every(v => v.served),
  says: 'If all replicas of a volume answer and agree, they have all its flushed writes.',
  body: () => whenLoaded(previewed('/v1/cluster/force-volumes', {}, healthFingerprint(s)), plan => [agreedForm(plan), leftTable(plan)]),
})

/** @type {Guide} */
export const forceAll = {
  title: 'Force all volumes', icon: 'clock', says: 'After a forced quorum, serve the volumes of the nodes that have rejoined.',
  plan(s, chosen) {
    const waiting = s.volumes.filter(v => !v.served).map(v => v.name)
    return {
      steps: [forceAllStep(s, chosen)],
      end: waiting.length ? [`Still unavailable: ${shortList(waiting)}.`, h('p', {}, opens('Choose replicas for the other volumes…', 'force'))] : 'All volumes are available.',
    }
  },
}
