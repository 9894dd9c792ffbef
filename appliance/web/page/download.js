// @ts-check
// Downloads of volumes and of the files of shares. They come from snapshots, and the browser shows their progress.
import { h } from './dom.js'
import { id, path } from './api.js'
import { bytes, shell } from './format.js'
import { sure } from './form.js'
import { may } from './roles.js'

/** snapshotLife is how long the snapshot for a download stays if the browser never fetches it, in seconds. */
const snapshotLife = 86_400

/**
 * downloadLink is a button that saves a snapshot as a raw image or, with a path, a file in the snapshot of a share.
 * @param {string} volume
 * @param {string} snapshot
 * @param {string} [file]
 */
export function downloadLink(volume, snapshot, file, deletesSnapshot = false) {
  const query = new URLSearchParams({ ...file && { path: file }, ...deletesSnapshot && { delete_after: '1' } }).toString()
  const href = path('volumes', volume, 'snapshots', snapshot, 'data') + (query && `?${query}`)
  return may('GET /v1/volumes/{name}/snapshots/{snapshot}/data') && h('a', { class: 'button small', href, download: true }, 'Download')
}

/**
 * confirmDownload asks before it downloads what a volume, or a file in a share, is now.
 * @param {string} volume
 * @param {number} size
 * @param {string} [file]
 * @param {number} [sectorSize]  that of a volume
 */
export function confirmDownload(volume, size, file, sectorSize) {
  const name = `download-${id().slice(0, 8)}`
  const what = file ? `The file has ${bytes(size)}.` : `The raw image has ${bytes(size)}, with its empty parts. The command skips those, writes other formats, and can resume.`
  const sectors = sectorSize === 4096 ? ['Its sectors have 4096 bytes, which the image does not record. Give the guest a disk with that sector size.'] : []

  sure(`Download ${file?.split('/').at(-1) ?? volume}`, [what, ...sectors, 'It is read from a new snapshot, which is deleted afterwards. Guests need not be stopped.'], {
    key: 'download', button: 'Download', danger: false,
    send: () => ({ path: '/v1/snapshots', body: { volumes: [volume], name, expire_seconds: snapshotLife, scheduled: true } }),
    cli: () => file ? `cp ${shell(`/mnt/${volume}/${file}`)} .` : `pmsapp volume download ${shell(volume)} ${shell(`${volume}.raw`)}`,
    done: () => downloadLink(volume, name, file, true).click(),
  })
}
