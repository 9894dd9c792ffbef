// @ts-check
// The view of all that protects the data: the checklist, and the schedules with their destinations.
import { loading } from './parts.js'
import { want } from './store.js'
import { primary, withSign } from './widgets.js'
import { page } from './page_layout.js'
import { checklist } from './protection_checklist.js'
import { newScheduleButton, schedules } from './schedules.js'
import { recoveryPointCard } from './standby_state.js'

export function protection() {
  /** @type {import('../api_types.js').Status | null} */
  const s = want('/v1/status')
  if (!s) return loading()

  return page({
    title: 'Protection', href: '#/protection', toolbar: [primary(withSign('plus', newScheduleButton()))],
    tabs: [
      { name: 'Summary', show: () => [checklist(s.protection), s.standby && recoveryPointCard(s), schedules()] },
      { name: 'Snapshots', href: '#/snapshots' }],
  })
}
