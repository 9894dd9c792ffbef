// Tests how the page encodes a disk image. The working directory has the page's files.
import assert from 'node:assert/strict'
import { pathToFileURL } from 'node:url'

const { encodePiece } = await import(pathToFileURL('sparse_image.js'))

// The sample and its checksum are those of the Go package sparse.
const sample = new Uint8Array(4 * 4096 + 512)
Object.assign(sample, { 4096: 1, [3 * 4096 - 1]: 2, [4 * 4096 + 511]: 3 })
const { parts, checksum } = encodePiece(sample, 2 ** 40, 0)
assert.equal(checksum, 2827672275)
assert.equal(parts.size, 16 + 2 * 4096 + 16 + 512)
