// @ts-check
// Finds the data in a raw disk image, and computes its checksum, as the Go package sparse does.

/** blockSize is the unit in which zeros count as a hole, in bytes. */
const blockSize = 4096

/** crcTable has the CRC-32C of each byte. */
const crcTable = Int32Array.from({ length: 256 }, (_, byte) => {
  let crc = byte
  for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? crc >>> 1 ^ 0x82f63b78 : crc >>> 1
  return crc
})

/**
 * crc32c continues a checksum over some bytes.
 * @param {number} sum
 * @param {Uint8Array} data
 */
function crc32c(sum, data) {
  let crc = ~sum
  for (let i = 0; i < data.length; i++) crc = crcTable[(crc ^ data[i]) & 0xff] ^ crc >>> 8
  return ~crc >>> 0
}

/**
 * bigEndian encodes numbers with 8 bytes each.
 * @param {...number} numbers
 */
function bigEndian(...numbers) {
  const view = new DataView(new ArrayBuffer(8 * numbers.length))
  numbers.forEach((n, i) => view.setBigUint64(8 * i, BigInt(n)))
  return new Uint8Array(view.buffer)
}

/** @param {Uint8Array} block  it begins at a multiple of 4 in its buffer, and has whole sectors */
function isZero(block) {
  const words = new Int32Array(block.buffer, block.byteOffset, block.length / 4)
  for (let i = 0; i < words.length; i++) {
    if (words[i]) return false
  }
  return true
}

/**
 * encodePiece returns the parts that carry the data of a piece, and the checksum of the image up to its end.
 * @param {Uint8Array<ArrayBuffer>} piece  it has whole sectors
 * @param {number} offset  a multiple of blockSize
 * @param {number} checksum  of the image before the piece
 */
export function encodePiece(piece, offset, checksum) {
  /** @type {{start: number, end: number}[]} */
  const runs = []
  for (let start = 0; start < piece.length; start += blockSize) {
    const block = piece.subarray(start, start + blockSize)
    if (isZero(block)) continue

    checksum = crc32c(crc32c(checksum, bigEndian(offset + start)), block)
    const last = runs.at(-1)
    if (last?.end === start) last.end += block.length
    else runs.push({ start, end: start + block.length })
  }

  const parts = runs.flatMap(({ start, end }) => [bigEndian(offset + start, end - start), piece.subarray(start, end)])
  return { parts: new Blob(parts), checksum }
}
