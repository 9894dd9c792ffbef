// @ts-check
// The view of all that protects the data: the checklist, the schedules with their destinations, and the repositories.
import { h } from './dom.js'
import { want } from './store.js'
import { card, heading } from './widgets.js'
import { opens } from './guide_links.js'
import { checklist } from './protection_checklist.js'
import { schedules } from './schedules.js'
import { repositoryCard } from './repository_views.js'
import { jobTable, repositoriesOf } from './backup_jobs.js'
import { recoveryPointCard } from './standby_state.js'

export function protection() {
  const s = want('/v1/status')
  if (!s || s.refused) return h('p', {}, 'Loading …')
  const all = repositoriesOf(s)
  return h('div', {}, heading('Protection', { tabs: 'protection' }, all.length ? opens('Restore…', 'restore') : opens('Restore from a backup…', 'restore-all'),
    all.some(r => !r.read_only) && opens('Back up now…', 'back-up', {}, true)),
  checklist(s.protection), s.standby && recoveryPointCard(s), s.backups?.jobs?.length > 0 && card('Jobs', { key: 'jobs' }, jobTable(s.backups.jobs)), schedules(), repositoryCard(s))
}
