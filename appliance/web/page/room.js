// How large a volume can be, after the pools have refused a size.
import { h } from './dom.js'
import { get } from './api.js'
import { known } from './store.js'
import { bytes } from './format.js'

/** isOver tells whether an error says that a pool would exceed the limit of over-subscription. */
const isOver = e => e.reason === 'over-subscribed'

/** left returns how many bytes more a pool may promise. */
const left = (p, times) => p.size > 0 && !p.draining ? Math.max(0, times * p.size - p.promised) : 0

/** largest returns the size of the largest volume that fits now, with each replica on another node. */
function largest(times, replicas) {
  const rooms = known.nodes.filter(n => n.state === 'alive').map(n => Math.max(0, ...(n.pools ?? []).map(p => left(p, times))))
  return rooms.sort((a, b) => b - a)[replicas - 1] ?? 0
}

/** further returns the largest size that a volume can grow to in the pools that it is in. */
const further = (times, v) => v.size + Math.min(...v.replicas.map(r =>
  Math.max(0, ...known.nodes.filter(n => n.name === r.node).flatMap(n => n.pools).filter(p => p.path === r.pool).map(p => left(p, times)))))

/**
 * down rounds a size down so that it fits, and writes it as people would type it: in whole GiB, or MiB if it is
 * smaller.
 */
const down = n => bytes(n >= 2 ** 30 ? Math.floor(n / 2 ** 30) * 2 ** 30 : Math.floor(n / 2 ** 20) * 2 ** 20)

/**
 * overSubscription is for a form that asks for a size. When the pools have refused a size because they lack space, the
 * form shows a box to promise more than they have, and says which size would fit. v is the volume that is to grow; it
 * is undefined for a new one.
 */
export function overSubscription(v) {
  let refused = false
  return {
    field: { name: 'over', label: 'Provision more than the pools have (over-subscription)', type: 'check', when: () => refused,
      hint: 'Volumes take space only as they are filled. Watch how full the pools are: when one is full, hosts cannot write.' },
    more: async (e, values) => {
      if (!isOver(e)) return ''
      refused = true
      const times = await get('/v1/space').then(s => s.over_subscription, () => 0)
      if (!times) return ''
      const most = v ? further(times, v) : largest(times, Number(values.replicas))
      return most >= 2 ** 20 ? `The largest size that fits now is ${down(most)}` : 'No size fits now'
    },
    // offer is for a form without a size: it only shows the box.
    offer: e => {
      refused ||= isOver(e)
      return ''
    },
    body: values => values.over ? { over_subscribe: true } : {},
    flag: values => values.over ? ' --over-subscribe' : '',
  }
}

/** keepsSpace says that a volume in the trash still takes space. */
export const keepsSpace = () => h('p', { class: 'hint' }, 'A volume in the trash still takes its space in the pools. To free the space at once, purge the volume here.')
