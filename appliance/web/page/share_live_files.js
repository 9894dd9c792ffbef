// @ts-check
// The present files of a share, with their upload and download.
import { h } from './dom.js'
import { change, path } from './api.js'
import { want } from './store.js'
import { shell } from './format.js'
import { badge, press, whenLoaded } from './parts.js'
import { form, sure } from './form.js'
import { may } from './roles.js'
import { crumbs, filesView, folderList, folderQuery } from './share_files.js'
import { confirmDownload } from './download.js'
import { pieceSize, readPiece, withProgress } from './upload.js'
import { rowActions } from './menu.js'
import { changeButtons, createFolderButton } from './share_file_changes.js'
import { dialogButton } from './dialog.js'

/** @import { Entry } from './share_files.js' */

/**
 * liveFilesHref is the URL of a folder.
 * @param {string} share
 * @param {string[]} [folders]
 */
export const liveFilesHref = (share, folders = []) => `#/shares/${[share, 'files', ...folders].map(encodeURIComponent).join('/')}`

/** @param {Entry} e */
const isUnfinished = e => /^\.pmsapp-upload-[0-9a-f]{16}$/.test(e.name)

/** @type {(share: string, temporary: string) => string} */
const cancelPath = (share, temporary) => `${path('shares', share, 'uploads')}?${new URLSearchParams({ temporary })}`

/**
 * liveFiles shows a folder.
 * @param {string} share
 * @param {string[]} folders
 */
export function liveFiles(share, folders) {
  if (!may('GET /v1/shares/{name}/files')) return filesView(share)

  const answer = want(`${path('shares', share, 'files')}?${folderQuery(folders)}`, 15_000)
  const hrefOf = (/** @type {string[]} */ to) => liveFilesHref(share, to)
  const pathOf = (/** @type {Entry} */ e) => [...folders, e.name].join('/')
  const action = (/** @type {Entry} */ e) => isUnfinished(e) ? [badge('busy', 'unfinished upload'), ' ', press('Delete…', () => confirmCancel(share, pathOf(e)))]
    : e.garbled ? '' : rowActions(e.name, e.type === 'file' && press('Download…', () => confirmDownload(share, e.size, pathOf(e))), changeButtons({ share, folders }, e))

  return filesView(share, h('p', { class: 'row' }, dialogButton('Upload a file', () => uploadForm(share, folders)), createFolderButton({ share, folders })),
    h('section', { class: 'files' }, h('header', {}, crumbs(share, folders, hrefOf)),
      whenLoaded(answer, () => folderList(folders, answer, { hrefOf, columns: [{ head: '', cell: action }] }))))
}

/**
 * confirmCancel asks before it deletes the temporary file of an upload.
 * @param {string} share
 * @param {string} temporary
 */
const confirmCancel = (share, temporary) => sure('Delete the unfinished upload', 'Its space is freed. If the upload is still running, it fails.', {
  key: 'cancel-upload', button: 'Delete',
  send: () => ({ method: 'DELETE', path: cancelPath(share, temporary) }),
  cli: () => `rm ${shell(`/mnt/${share}/${temporary}`)}`,
})

/**
 * uploadForm is the form that uploads a file into a folder.
 * @param {string} share
 * @param {string[]} folders
 */
const uploadForm = (share, folders) => form({
  key: 'upload-file', button: 'Upload',
  fields: [{ name: 'file', label: 'File', type: 'file', sentAs: 'path', hint: 'It appears here when it is complete. No file is overwritten.' }],
  run: (/** @type {{file: File}} */ { file }) => upload(share, [...folders, file.name].join('/'), file),
  cli: (/** @type {any} */ { file }) => `cp -n ${file ? shell(file.name) : 'FILE'} ${shell(['/mnt', share, ...folders, ''].join('/'))}`,
})

/**
 * upload sends a file. After an error it deletes what it has sent, if a node answers.
 * @param {string} share
 * @param {string} destination
 * @param {File} file
 */
async function upload(share, destination, file) {
  const wanted = { path: destination, size: file.size }
  const { temporary, inode } = await change('POST', path('shares', share, 'uploads'), wanted)

  try {
    return await withProgress(file, async progress => {
      for (let offset = 0; offset < file.size; offset += pieceSize) {
        const piece = new Blob([await readPiece(file, offset)])
        await change('POST', `${path('shares', share, 'uploads', 'data')}?${new URLSearchParams({ temporary, inode, offset: String(offset) })}`, piece)
        progress(offset + piece.size)
      }
      return change('POST', path('shares', share, 'uploads', 'finish'), { ...wanted, temporary, inode })
    })
  } catch (e) {
    await change('DELETE', cancelPath(share, temporary)).catch(() => {}) // Otherwise the list offers to delete it.
    throw e
  }
}
