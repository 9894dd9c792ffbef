// What is running, and what people and programs have done.
import { h } from './dom.js'
import { want } from './store.js'
import { ago, bytes, span, time } from './format.js'
import { badge, bar, table, trouble } from './parts.js'
import { asks } from './form.js'
import { jobs } from './backupjobs.js'
import { newest } from './events.js'

const kinds = { resync: 'Resync', move: 'Move of a replica', scrub: 'Scrub', restore: 'Restore from a snapshot', flatten: 'Flatten' }

/** pause offers to pause resyncs and scrubs, or to let them go on, and to remove a speed limit. */
function pause(r) {
  if (!r || r.refused) return ''
  const to = (body, text, says, cli) => asks({ text, key: 'resync', title: text, says, danger: !!body.paused, change: { path: '/v1/resync', body }, cli: `pmsapp resync ${cli}` })
  return h('p', {}, r.paused ? ['Resyncs and scrubs are paused. ', to({ paused: false }, 'Resume', 'Replicas that lack data get it now, beside the I/O of hosts.', 'resume')]
    : to({ paused: true }, 'Pause resyncs', 'Scrubs pause, too. Until you resume them, replicas that lack data stay incomplete. You need not pause resyncs to protect hosts: they slow down by themselves when hosts need the disks.', 'pause'),
  r.limit > 0 ? [` The speed limit is ${bytes(r.limit)} per second. `, to({ limit: 0 }, 'Remove the limit', 'Resyncs still slow down when hosts need the disks.', 'limit 0')] : '')
}

export function tasks() {
  const now = want('/v1/tasks'), events = want('/v1/events?limit=500'), backups = want('/v1/status')?.backups?.jobs
  return h('div', {}, h('h1', {}, 'Tasks'),
    h('section', {}, h('h2', {}, 'Running'), !now ? h('p', {}, 'Loading …') : now.refused ? trouble(now.refused) : table('Running tasks',
      ['Task', 'Volume', 'State', 'Progress', 'Time left'], now.map(t => ({ key: t.id, cells: [kinds[t.kind] ?? t.kind,
        h('a', { href: `#/volumes/${encodeURIComponent(t.volume)}` }, t.volume),
        [badge(t.state === 'failed' ? 'bad' : 'busy', t.state), t.node ? ` ${t.from ? `from ${t.from} ` : ''}to ${t.pool ? `pool ${t.pool} of ` : ''}${t.node}` : '', t.why ? `: ${t.why}` : ''],
        t.total > 0 ? bar(`${kinds[t.kind] ?? t.kind} of ${t.volume}`, t.done, t.total, `${bytes(t.done)} of ${bytes(t.total)}`) : '',
        t.state === 'running' ? span(t.eta_seconds) : ''] })), 'No task is running.'), pause(want('/v1/resync'))),
    backups?.length > 0 && h('section', { 'data-key': 'backups' }, h('h2', {}, 'Backups and restores'), jobs(backups)),
    h('section', {}, h('h2', {}, 'Changes by users and programs'), !events ? h('p', {}, 'Loading …') : events.refused ? trouble(events.refused)
      : table('Changes', ['Time', 'User', 'Change', 'Result'], newest(events.filter(e => e.kind === 'command')).map(e => {
        const { by: who = '', did: what = e.text, call, error: why } = e.arguments ?? {}
        return { key: e.key, cells: [h('time', { datetime: e.time, title: time(e.time) }, ago(e.time)), who,
          [what, call ? h('div', { class: 'hint' }, call) : ''], why ? [badge('bad', 'failed'), ` ${why}`] : badge('good', 'done')] }
      }), 'There are no changes yet.'),
    h('p', { class: 'hint' }, 'Changes that were refused are not listed.')))
}
