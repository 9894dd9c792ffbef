// @ts-check
// The question that precedes a restore from the backups of another cluster: is that cluster off, or is this a trial?
import { h } from './dom.js'
import { path } from './api.js'
import { want } from './store.js'
import { may } from './roles.js'
import { shell } from './format.js'
import { form } from './form.js'
import { note } from './guide.js'
import { repositoriesOf } from './backup_jobs.js'

/** @import { Status, Values } from './guide.js' */
/** @import { Backup } from './backup_jobs.js' */

/**
 * restoreModeForm stores the mode of all restores from a repository.
 * @param {string} repository
 */
export const restoreModeForm = repository => h('div', { 'data-key': 'mode' },
  note('busy', 'Another cluster has made these backups. '
    + 'If both offered the same disks, a host would divide its writes between them.'),
  form({
    key: `restore-mode-${repository}`,
    button: 'Go on',
    fields: [{
      name: 'restore_mode',
      label: `Restores from ${repository}`,
      type: 'radios',
      value: '',
      options: [
        ['trial', 'This is a trial', 'The other cluster may go on running. The volumes get new serial numbers.'],
        ['real', 'The former cluster is off for good', 'The volumes keep their serial numbers, which hosts know.'],
      ],
    }],
    send: (/** @type {Values} */ f) => ({ path: path('repositories', repository), body: f }),
    cli: (/** @type {Values} */ f) =>
      `pmsapp repository set ${shell(repository)} ${f.restore_mode === 'real' ? '--former-cluster-off' : '--trial'}`,
    done: () => {},
  }))

/**
 * restoreModeQuestion returns that form if a backup is another cluster's, and nobody has chosen the mode yet. It is
 * left out if the answer would be refused, because a restore under a new name needs no mode.
 * @type {(s: Status, b: Backup) => any}
 */
export function restoreModeQuestion(s, b) {
  const r = repositoriesOf(s).find(x => x.name === b.repository)
  if (!b.other_cluster || !r || r.restore_mode) return false

  const isUpgrading = want('/v1/cluster/upgrade', 60_000)?.finished === false

  return !isUpgrading && may('POST /v1/repositories/{name}') && restoreModeForm(r.name)
}
