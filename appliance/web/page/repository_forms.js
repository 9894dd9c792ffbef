// @ts-check
// The steps that add a repository, and the form for its settings. Keys and passphrases are only in the body of the
// call. They are never in the URL, in the storage of the browser, or in "As a command".
import { h } from './dom.js'
import { path } from './api.js'
import { storageNodes } from './pool_titles.js'
import { redraw } from './store.js'
import { asSize, fieldSize, freeName, inDays, parseSize, shell } from './format.js'
import { separator } from './rules.js'
import { line } from './parts.js'
import { asks, editing, form } from './form.js'
import { pickStep } from './guide.js'
import { saveChoicesWhenDone } from './guide_links.js'
import { repositoriesOf } from './backup_jobs.js'

/** @import { Choices, Status, Step, Values } from './guide.js' */
/** @import { Repository } from './backup_jobs.js' */

/** @type {Record<string, {title: string, detail: string, example: string, form: RegExp}>} */
export const repositoryKinds = {
  s3: { title: 'An S3 bucket', detail: 'At a provider, or your own. With object lock, an intruder cannot destroy the backups.',
    example: 's3://s3.example.com/bucket/office', form: /^s3(\+http)?:\/\/[^/@]+\/./ },
  sftp: { title: 'An SFTP server', detail: 'A NAS or a server at another site.', example: 'sftp://backup@nas.lan/backups', form: /^sftp:\/\/[^/:@]+@[^/@]+\/./ },
  directory: { title: 'A directory of a node', detail: 'A USB disk, or a NAS that is mounted there.', example: '/mnt/usb1', form: /^\/./ },
}

/**
 * secretField makes a field hide its text. Browsers neither fill the password of the login into it, nor offer to store
 * it.
 */
export const secretField = { type: 'password', autocomplete: 'one-time-code' }

/**
 * caFields asks for the CA of a server that the nodes would not trust otherwise.
 * @param {string} [value]
 */
export const caFields = value => [{ name: 'own_ca', label: 'The server has a certificate of our own CA', type: 'check', value: !!value },
  { name: 'ca', label: 'Certificate of the CA', type: 'text-lines', value, when: (/** @type {Values} */ f) => f.own_ca, hint: 'It begins with -----BEGIN CERTIFICATE-----' }]

/** @type {(kind: string, value?: string) => object} */
const addressField = (kind, value) => ({ name: 'address', label: kind === 'directory' ? 'Directory' : 'Address', value, hint: `Such as ${repositoryKinds[kind].example}`,
  check: (/** @type {string} */ x) => repositoryKinds[kind].form.test(x) ? '' : `Type it as in ${repositoryKinds[kind].example}${kind === 'directory' ? '' : ', without a password'}.` })

/**
 * addressForCommand returns an address for "As a command". A malformed address is replaced by a placeholder, because it
 * may contain a password.
 * @type {(kind: string, address: string) => string}
 */
const addressForCommand = (kind, address) => repositoryKinds[kind].form.test(address) ? shell(address) : 'ADDRESS'

/** @type {(name: string, label: string, most: number, hint: string, value?: number) => object} */
const numberField = (name, label, most, hint, value) => ({ name, label, hint, optional: true, value: value === undefined ? '' : String(value),
  check: (/** @type {string} */ x) => /^\d*$/.test(x) && Number(x) <= most ? '' : `Type a number from 0 to ${most}.` })

/** @type {(s: Status, kind: string, r?: Repository) => object[]} */
const accessFields = (s, kind, r) => kind === 's3' ? [
  { name: 'key_id', label: r ? 'New access key ID' : 'Access key ID', optional: !!r && !r.needs_passphrase },
  { name: 'secret_key', label: 'Secret access key', ...secretField, when: (/** @type {Values} */ f) => !r || !!f.key_id },
  ...caFields()]
  : kind === 'directory' ? [
    { name: 'node', label: 'Node', type: 'select', value: r?.node, options: storageNodes(s).map(n => [n.name, n.name]) },
    { name: 'removable', label: 'The disk is often unplugged', type: 'check', value: r?.removable, hint: 'The removable disks of a schedule are used in rotation. A backup is overdue when none of them has received one for 8 days.' }]
    : r ? [{ name: 'fingerprint', label: 'Fingerprint of the server', value: r.fingerprint }] : []

/** @type {(name: string, label: string, value?: number) => object} */
const speedField = (name, label, value) => ({ name, label, type: 'size', read: asSize, optional: true, value: value ? fieldSize(value) : '', hint: 'Bytes per second, such as 5M',
  check: (/** @type {string} */ x) => x && !(parseSize(x) > 0) ? separator(x) || 'Type a number with a unit, such as 5M.' : '' })

/** @type {(kind: string, r?: Repository) => object[]} */
const writingFields = (kind, r) => [
  ...kind === 's3' ? [{ ...numberField('lock_days', 'Days of object lock', 36500, 'Nobody can destroy backups for this many days. By default 30, if the bucket has object lock.', r?.lock_days), read: inDays }] : [],
  speedField('limit', 'Speed limit', r?.limit),
  ...r ? [speedField('download_limit', 'Speed limit of checks and garbage collection', r.download_limit), numberField('verify_data', 'Percent of the data to verify each month', 100, 'A provider may charge for that.', r.verify_data)] : []]

/** @param {Values} f */
function bodyOf(f) {
  const texts = ['name', 'address', 'node', 'key_id', 'secret_key', 'ca', 'fingerprint', 'passphrase'].filter(key => f[key]).map(key => [key, f[key]])
  const numbers = ['lock_days', 'verify_data'].filter(key => f[key]).map(key => [key, Number(f[key])])
  return { ...Object.fromEntries([...texts, ...numbers]), removable: f.removable, limit: f.limit ? parseSize(f.limit) : 0, as_of: f.as_of ? new Date(f.as_of).toISOString() : undefined }
}

/** @param {Values} f */
const flagsOf = f => [f.node && `--node ${shell(f.node)}`, f.key_id && '--key-file FILE', f.own_ca && '--ca FILE', f.fingerprint && `--fingerprint ${shell(f.fingerprint)}`,
  f.removable && '--removable', f.lock_days && `--lock-days ${shell(f.lock_days)}`, f.verify_data && `--verify-data ${shell(f.verify_data)}`,
  f.limit && `--limit ${shell(f.limit.replace(/\s/g, ''))}`, f.as_of && `--as-of ${bodyOf(f).as_of}`].filter(Boolean).map(flag => ` ${flag}`).join('')

/**
 * sftpServer has the host key that the SFTP server has presented. It is not in the URL, because a link must not be able
 * to choose the key that is trusted.
 * @type {{address: string, fingerprint: string, public_key: string} | null}
 */
let sftpServer = null
addEventListener('hashchange', () => { sftpServer = null })

/** adviceByRepository has the advice that the cluster returned when each repository was added. */
export const adviceByRepository = new Map()

/**
 * addRepositorySteps returns the steps that add a repository. others are options in addition to the types of
 * repositories. With `exists`, the location already has a repository, and the steps ask for its passphrase.
 * @type {(s: Status, chosen: Choices, how: {added?: Repository, exists?: boolean, others?: import('./guide.js').Option[]}) => Step[]}
 */
export function addRepositorySteps(s, { kind = '' }, { added, exists = false, others = [] }) {
  const place = Object.hasOwn(repositoryKinds, kind) ? repositoryKinds[kind] : undefined
  return [
    pickStep(exists ? 'Choose where the backups are' : 'Choose the type of repository', place?.title ?? added?.name,
      () => [...others, ...Object.entries(repositoryKinds).map(([key, { title, detail }]) => ({ choices: { kind: key }, title, detail }))], ''),
    ...kind === 'sftp' ? [{ title: 'Enter the server', done: added ? true : sftpServer?.address, body: sftpServerForm }] : [],
    { title: exists ? 'Open the repository' : 'Create the repository', done: added?.address, body: () => addRepositoryForm(s, kind, exists),
      says: exists ? 'The recovery sheet has the address and the passphrase. The repository is only read.'
        : 'The location has to be empty. All data is compressed and encrypted before it leaves the cluster.' }]
}

const sftpServerForm = () => form({
  key: 'sftp-server', button: 'Connect', fields: [addressField('sftp')],
  send: (/** @type {Values} */ f) => ({ method: 'GET', path: `/v1/sftp-server?${new URLSearchParams({ address: f.address })}` }),
  cli: (/** @type {Values} */ f) => `pmsapp repository add NAME ${addressForCommand('sftp', f.address)}`,
  done: (/** @type {any} */ answer, /** @type {Values} */ f) => {
    sftpServer = { ...answer, address: f.address }
    redraw()
  },
})

/** @type {(s: Status, kind: string, exists: boolean) => any} */
function addRepositoryForm(s, kind, exists) {
  const known = kind === 'sftp' ? sftpServer : null, all = (/** @type {Values} */ f) => ({ ...f, ...known })
  let isFound = exists
  return [known && [h('p', {}, 'Add this line to ~/.ssh/authorized_keys of the user on the server:'), line(known.public_key),
    h('p', {}, 'The server has shown a key with the fingerprint ', h('code', {}, known.fingerprint), '. Compare it with what this command prints there:'),
    line('for f in /etc/ssh/*.pub; do ssh-keygen -lf "$f"; done')],
  form({
    key: `repository-${kind}`, button: exists ? 'Open repository' : 'Create repository',
    fields: [
      { name: 'name', label: 'Name', value: kind === 's3' ? freeName('offsite', repositoriesOf(s).map(r => r.name)) : '', hint: 'Schedules and commands know the repository by this name.',
        check: (/** @type {string} */ x) => /^[a-z0-9][a-z0-9-]*$/i.test(x) ? '' : 'Only letters (A to Z), digits and hyphens are allowed.' },
      known ? { name: 'same', label: 'The fingerprints are the same', type: 'check', check: (/** @type {boolean} */ is) => is ? '' : 'Compare them first.' } : addressField(kind),
      ...accessFields(s, kind),
      { name: 'passphrase', label: 'Passphrase', ...secretField, optional: !exists, when: () => isFound, hint: 'It is on the recovery sheet of that repository.' },
      ...!exists ? writingFields(kind) : kind === 's3' ? [{ name: 'as_of', label: 'As of', type: 'datetime-local', optional: true,
        hint: 'If an intruder has changed a bucket with object lock, enter a time before that.' }] : []],
    more: (/** @type {{field?: string}} */ e) => { isFound ||= e.field === 'passphrase' },
    send: (/** @type {Values} */ f) => ({ path: '/v1/repositories', body: bodyOf(all(f)) }),
    cli: (/** @type {Values} */ f) => `pmsapp repository add ${shell(f.name || 'NAME')} ${addressForCommand(kind, known?.address ?? f.address)}${flagsOf(all(f))}`,
    done: saveChoicesWhenDone(made => {
      adviceByRepository.set(made.name, made.advice)
      return { repository: made.name }
    }),
  })]
}

/**
 * repositorySettingsForm is the form for the settings of a repository.
 * @type {(s: Status, r: Repository) => any}
 */
export const repositorySettingsForm = (s, r) =>
  form(editing(now => settingsOf(s, now), r, '/v1/status', status => repositoriesOf(status).find(x => x.name === r.name)))

/** @type {(s: Status, r: Repository) => object} */
function settingsOf(s, r) {
  const changed = (/** @type {Values} */ f) => ({ ...f, ...Object.fromEntries(Object.entries(r).filter(([key, now]) =>
    ['address', 'node', 'fingerprint', 'lock_days'].includes(key) && String(now) === f[key]).map(([key]) => [key, ''])) })
  const downloads = (/** @type {Values} */ f) => f.download_limit ? parseSize(f.download_limit) : r.download_limit && 0
  return {
    key: `set-repository-${r.name}`, button: 'Save',
    fields: [...r.needs_passphrase ? [{ name: 'passphrase', label: 'Passphrase', ...secretField, hint: 'It is on the recovery sheet of this repository.' }] : [],
      addressField(r.kind, r.address), ...accessFields(s, r.kind, r), ...writingFields(r.kind, r)],
    send: (/** @type {Values} */ f) => ({ path: path('repositories', r.name), body: { ...bodyOf(changed(f)), download_limit: downloads(f) } }),
    cli: (/** @type {Values} */ f) => `pmsapp repository set ${shell(r.name)}${f.address === r.address ? '' : ` --address ${addressForCommand(r.kind, f.address)}`}${flagsOf(changed(f))}` +
      (downloads(f) === undefined ? '' : ` --download-limit ${shell(f.download_limit.replace(/\s/g, '') || '0')}`) +
      `${r.limit && !f.limit ? ' --limit 0' : ''}${r.removable && f.removable === false ? ' --no-removable' : ''}${r.needs_passphrase ? ' --passphrase-file -' : ''}`,
  }
}

/** @param {{name: string}} r */
export const takeOverButton = ({ name }) => asks({ text: 'Take over', key: `take-over-${name}`, title: `Take over ${name}`,
  says: ['This cluster then writes its backups there, and its schedules delete old ones.', 'Any other cluster that uses the repository only reads it from then on, and makes no backups.'],
  change: { path: path('repositories', name, 'take-over') }, cli: `pmsapp repository take-over ${shell(name)}` })
