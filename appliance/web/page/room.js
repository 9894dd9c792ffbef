// The offer to provision more than the pools have, after they have refused a size.
import { h } from './dom.js'

/**
 * overSubscription is for a form that needs space. When the pools have refused it, the form shows a box to promise more
 * than they have. The refusal itself says which size would fit.
 */
export function overSubscription() {
  let refused = false
  return {
    field: { name: 'over', label: 'Provision more than the pools have (over-subscription)', type: 'check', when: () => refused,
      hint: 'Volumes take space only as they are filled. Watch how full the pools are: when one is full, hosts cannot write.' },
    more: e => {
      refused ||= e.reason === 'over-subscribed'
      return ''
    },
    body: values => values.over ? { over_subscribe: true } : {},
    flag: values => values.over ? ' --over-subscribe' : '',
  }
}

/** keepsSpace says that a volume in the trash still takes space. */
export const keepsSpace = () => h('p', { class: 'hint' }, 'A volume in the trash still takes its space in the pools. To free the space at once, purge the volume here.')
