// @ts-check
// The certificate that an admin has uploaded for the web interface, and the form that uploads one.
import { h } from './dom.js'
import { change } from './api.js'
import { want } from './store.js'
import { base64, shell, time } from './format.js'
import { badge, part, press, sentence } from './parts.js'
import { asks, notice, sure } from './form.js'
import { manualLink } from './manual_links.js'

/**
 * @typedef {object} Certificate
 * @property {boolean} uploaded
 * @property {string[]} names
 * @property {string} issuer
 * @property {string} expires
 * @property {string} sha256
 * @property {string[]} [warnings]
 */
/** @typedef {{certificate: File | '', private_key: File | '', password: string}} Files */

export function webCertificate() {
  return part('Certificate', want('/v1/cluster/certificate'), (/** @type {Certificate} */ c) => [
    c.uploaded ? facts(c) : h('p', { class: 'empty' }, 'None is uploaded. With a certificate that browsers trust, ',
      'they do not warn of this page. ', manualLink('ACCESS#which-certificate-a-client-gets', 'Who gets which certificate')),
    h('p', { class: 'row' }, press('Upload a certificate…', openUploadForm, false, 'POST /v1/cluster/certificate'), c.uploaded && asks({
      text: 'Remove the certificate', key: 'remove-certificate', title: 'Remove the certificate',
      says: 'The nodes present the certificate of their configuration, or else the cluster\'s own, of which browsers ' +
        'warn. You may have to reload this page.',
      change: { method: 'DELETE', path: '/v1/cluster/certificate' }, cli: 'pmsapp certificate remove' }))])
}

/** @param {Certificate} c */
const facts = c => [h('dl', {}, h('dt', {}, 'Valid for'), h('dd', {}, c.names.join(', ')),
  h('dt', {}, 'Issuer'), h('dd', {}, c.issuer),
  h('dt', {}, 'Expires'), h('dd', {}, time(c.expires), ' ',
    new Date(c.expires) < new Date() && badge('bad', 'expired')),
  h('dt', {}, 'SHA-256'), h('dd', {}, c.sha256)),
(c.warnings ?? []).map(text => h('p', { class: 'note' }, sentence(text)))]

/** maxFileSize keeps both files together below the limit of a request. */
const maxFileSize = 256 * 1024

/** @param {File | ''} file */
const checkSize = file => file && file.size > maxFileSize ? 'This file is too large. Is it the right one?' : ''

/** @param {File | ''} file */
const base64Of = async file => !file ? undefined : base64(new Uint8Array(await file.arrayBuffer()))

/** @param {Files} f */
const command = f => `pmsapp certificate upload ${f.certificate ? shell(f.certificate.name) : 'FILE'}` +
  (f.private_key ? ` --key ${shell(f.private_key.name)}` : '') + (f.password ? ' --password-file FILE' : '')

function openUploadForm() {
  sure('Upload a certificate', 'It is checked first. All nodes then present it at the names that it has.', {
    key: 'certificate', button: 'Upload', danger: false,
    fields: [
      { name: 'certificate', label: 'Certificate', type: 'file', check: checkSize,
        hint: 'PEM, DER or PFX, with its chain. For example fullchain.pem.' },
      { name: 'private_key', label: 'Private key', type: 'file', optional: true, check: checkSize,
        hint: 'Not needed if the first file has it.' },
      { name: 'password', label: 'Password of the PFX file', type: 'password', optional: true,
        autocomplete: 'new-password' }],
    run: async (/** @type {Files} */ f) => change('POST', '/v1/cluster/certificate', {
      certificate: await base64Of(f.certificate), private_key: await base64Of(f.private_key), password: f.password }),
    cli: command,
    done: (/** @type {Certificate} */ c) => notice('The certificate is uploaded', [
      `Browsers get it at ${c.names.join(', ')}. ` +
        'If this page stops answering, reload it.',
      ...(c.warnings ?? []).map(sentence)]),
  })
}
