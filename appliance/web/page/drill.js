// The failover test: the leader fails on purpose, and the page shows how long hosts wait.
import { h } from './dom.js'
import { get } from './api.js'
import { refresh, want } from './store.js'
import { span } from './format.js'
import { badge, loading, pages, press, table, timeAgo, trouble } from './parts.js'
import { sure } from './form.js'
import { connected } from './sessions.js'

const path = '/v1/drill?kind=process'

/** drill is the section with the test. `fits` says that the hosts are those of the cluster's profile. */
export function drill(fits) {
  const plan = want(path), events = want('/v1/events?limit=500'), s = want('/v1/status')
  return h('section', {}, h('h2', {}, 'Failover test'), !plan || !s ? loading() : plan.refused?.message ? trouble(plan.refused) : ready(plan, s, fits),
    h('div', { id: 'drilled', role: 'status', 'data-key': 'drilled', 'data-keep': 'drilled' }),
    h('h3', {}, 'Earlier tests'), Array.isArray(events) ? table('Failover tests', ['Time', 'Result', 'What hosts saw'],
      events.filter(e => e.kind.startsWith('drill-')).reverse().map(e => ({ key: e.time, cells: [
        timeAgo(e.time), e.kind === 'drill-passed' ? badge('good', 'passed') : badge('bad', 'failed'), e.text] })),
      ['There are no measured tests yet. The command ', h('code', {}, 'pmsapp drill'), ' also writes to a volume and a share during the failover, measures the pause, and checks that no data is lost.']) : '')
}

/** ready shows whether the test can be started, and how long hosts would wait. */
function ready(plan, s, fits) {
  if (plan.refused.length) return [h('p', {}, 'The test is optional. It would make the leader fail, and is not offered now:'), h('ul', {}, plan.refused.map(r => h('li', {}, r)))]
  return [h('p', {}, `The leader is ${plan.leader}. If it fails, the I/O of hosts pauses for up to ${span(plan.forecast_seconds)}. `,
    fits && `Hosts of the profile ${plan.profile} tolerate ${span(plan.limit_seconds)} (${plan.timer}).`),
  h('p', {}, press(`Test failover of ${plan.leader}…`, () => fail(plan, s), true, 'POST /v1/drill'))]
}

/** fail asks before it makes the leader fail. */
function fail(plan, s) {
  sure(`Test failover of ${plan.leader}`, [[`pmsApp on ${plan.leader} is killed, as if it had crashed. Its service starts it again. `, connected()],
    s.answered_by === plan.leader ? ['This page comes from that node, so it stops for a moment, too. ', pages()] : ''].filter(Boolean), {
    key: 'drill', button: 'Start the test', once: true,
    send: () => ({ path: '/v1/drill', body: { kind: 'process', leader: plan.leader } }), cli: () => 'pmsapp drill --kind=process',
    done: () => watch(plan.leader),
  })
}

/** watch waits until another node serves all volumes, and says how long that took. */
async function watch(former) {
  const began = performance.now(), say = text => document.getElementById('drilled')?.replaceChildren(h('p', {}, text))
  say(`${former} has failed. Waiting for another node to take over …`)
  while (performance.now() - began < 60_000) {
    const s = await get('/v1/status').catch(() => null)
    if (s?.leader && s.leader !== former && s.volumes.every(v => v.served)) {
      say(`${s.leader} is the new leader. It served all volumes after ${span((performance.now() - began) / 1000)}.`)
      return refresh()
    }
    await new Promise(done => setTimeout(done, 100))
  }
  say('No other node serves all volumes after one minute. The page Overview shows what is missing.')
}
