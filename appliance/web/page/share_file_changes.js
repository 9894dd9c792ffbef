// @ts-check
// The dialogs that create a folder in a share, and that rename or delete a file.
import { path } from './api.js'
import { shell } from './format.js'
import { press } from './parts.js'
import { sure } from './form.js'
import { withForce } from './force_field.js'
import { ownerFields, ownerFlags } from './share_access.js'
import { mayDeleteForGood } from './roles.js'

/** @import { Values } from './guide.js' */
/** @import { Entry } from './share_files.js' */
/** @typedef {{share: string, folders: string[]}} Folder */

const forceLabel = 'I am sure that no guest uses it'

/** @type {(folder: Folder, name: string) => string} */
const pathIn = (folder, name) => [...folder.folders, name].join('/')

/** @type {(folder: Folder, name: string) => string} */
const onClient = (folder, name) => shell(`/mnt/${folder.share}/${pathIn(folder, name || 'NAME')}`)

/** @type {(label: string, value?: string) => object} */
const nameField = (label, value) => ({ name: 'name', sentAs: 'path', label, value,
  check: (/** @type {string} */ name) => /\/|^\.\.?$/.test(name) ? 'A name cannot have a slash, or be one or two dots.' : '' })

/** @type {(f: Values) => boolean} */
const isForUser = f => f.for_user

/** @param {Folder} folder */
export const createFolderButton = folder => press('Create a folder…', () => sure('Create a folder', 'Unless it is for a user, it gets the owner and the permissions of this folder.', {
  key: 'file-name-folder', button: 'Create', danger: false,
  fields: [nameField('Name'), { name: 'for_user', label: 'For a user', type: 'check', hint: 'Such as a home folder. With mode 700, only its owner can open it.' },
    ...ownerFields({ mode: '700' }, isForUser)],
  send: (/** @type {Values} */ f) => ({ path: path('shares', folder.share, 'folders'),
    body: { path: pathIn(folder, f.name), ...(isForUser(f) && { owner: f.owner, mode: f.mode }) } }),
  cli: (/** @type {Values} */ f) => `pmsapp share mkdir ${shell(folder.share)} ${shell(pathIn(folder, f.name || 'NAME'))}${isForUser(f) ? ownerFlags(f) : ''}`,
}))

/** @type {(folder: Folder, entry: Entry) => any[]} */
export function changeButtons(folder, entry) {
  return [press('Rename…', () => openRenameForm(folder, entry)), mayDeleteForGood() && press('Delete…', () => confirmDelete(folder, entry), true)]
}

/** @type {(folder: Folder, entry: Entry) => void} */
const openRenameForm = (folder, { name }) => sure(`Rename ${name}`, 'Guests that are configured with the old name do not find it any more.', withForce(forceLabel, {
  key: 'file-name-new', button: 'Rename', danger: false, fields: [nameField('New name', name)],
  send: (/** @type {Values} */ f) => ({ path: path('shares', folder.share, 'files', 'rename'),
    body: { path: pathIn(folder, name), to: pathIn(folder, f.name), force: f.force } }),
  cli: (/** @type {Values} */ f) => `mv -nT ${onClient(folder, name)} ${onClient(folder, f.name)}`,
}))

/** @type {(folder: Folder, entry: Entry) => void} */
function confirmDelete(folder, { name, type }) {
  const query = new URLSearchParams({ path: pathIn(folder, name) })
  const isFolder = type === 'directory'
  const says = isFolder ? 'Only an empty folder can be deleted.' : 'It does not go to the trash. Only a snapshot or a backup can bring it back.'

  sure(`Delete ${name}`, says, withForce(forceLabel, {
    key: 'remove-file', button: 'Delete', fields: [],
    send: (/** @type {Values} */ f) => ({ method: 'DELETE', path: `${path('shares', folder.share, 'files')}?${query}&force=${f.force}` }),
    cli: () => `${isFolder ? 'rmdir' : 'rm'} ${onClient(folder, name)}`,
  }))
}
