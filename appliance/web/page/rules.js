// The rules for names, sizes and addresses. Forms use them to say beside a field what is wrong. The cluster checks the
// values, too.
import { isAmbiguousSize, parseSize } from './format.js'

/**
 * volumeName checks the name of a volume or a share. It becomes a part of the iSCSI target's name, or of the share's
 * path.
 */
export const volumeName = s => /^[a-z0-9]([\w.-]{0,126}\w)?$/i.test(s) ? ''
  : 'Only letters (A to Z), digits and - _ . are allowed, at most 128. The first one has to be a letter or a digit, the last one not - or .'

/** @type {(s: string) => string} */
export const separator = s => isAmbiguousSize(s)
  ? 'Three digits after a point or a comma are ambiguous. Type thousands without it, such as 2000G.' : ''

export const size = s => {
  if (separator(s)) return separator(s)
  const n = parseSize(s)
  return Number.isNaN(n) ? 'Type a number with a unit, such as 100G or 1.5T.' : n < 2 ** 20 ? 'The smallest size is 1M.' : n > 2 ** 46 ? 'The largest size is 64T.' : ''
}

/** initiators checks the names of initiators (RFC 7143, 4.2.7). */
export const initiators = list => {
  const bad = list.find(s => !/^(iqn\.\d{4}-\d{2}\.[^\s]+|eui\.[0-9a-f]{16}|naa\.[0-9a-f]{16,32})$/i.test(s))
  return bad === undefined ? '' : `"${bad}" is not the name of an initiator. Such a name looks like iqn.1998-01.com.vmware:host1.`
}

export const needed = list => list.length ? '' : 'Type at least one.'
