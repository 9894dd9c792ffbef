// @ts-check
// Checks requests and answers against the OpenAPI document, which is generated from the types of the API.
import { readFileSync } from 'node:fs'

/** @import { Answer, Request } from './browser.mjs' */

/** Each line of the file has a JSON value, after the keys that lead to it. */
const lines = readFileSync(new URL('../../api/openapi.txt', import.meta.url), 'utf8').trim().split('\n').map(line => {
  const start = line.search(/ [{["]/)
  return { keys: line.slice(0, start).split(' '), value: JSON.parse(line.slice(start)) }
})

const schemas = new Map(lines.filter(({ keys }) => keys[1] === 'schemas').map(({ keys, value }) => [`#/${keys.join('/')}`, value]))

const operations = lines.filter(({ keys }) => keys[0] === 'paths').map(({ keys: [, path, method], value }) =>
  ({ ...value, method: method.toUpperCase(), pattern: new RegExp(`^${path.replace(/\{\w+\}/g, '[^/]+')}$`), names: path.split('{').length }))
  .sort((a, b) => a.names - b.names)

/**
 * operationOf returns the description of the call that a request makes, if there is one.
 * @type {(request: Request) => any}
 */
export const operationOf = ({ method, path }) => operations.find(o => o.method === method && o.pattern.test(path.split(/[?#]/)[0]))

/** @type {(value: unknown) => string[]} */
function typesOf(value) {
  if (value === null) return ['null']
  if (Array.isArray(value)) return ['array']

  return Number.isInteger(value) ? ['integer', 'number'] : [typeof value]
}

/**
 * mismatches lists what is wrong with a value. Unlike JSON Schema it refuses unknown keys, so that a field that the API
 * has lost is noticed.
 * @type {(value: any, schema: any, at: string) => string[]}
 */
function mismatches(value, schema, at) {
  if (schema?.$ref) return mismatches(value, schemas.get(schema.$ref), at)
  if (!schema?.type) return []

  const types = typesOf(value)
  if (![schema.type].flat().some(type => types.includes(type))) return [`${at} is ${JSON.stringify(value)}, want ${schema.type}`]
  if (schema.enum && !schema.enum.includes(value)) return [`${at} is "${value}", want one of ${schema.enum}`]
  if (Array.isArray(value)) return value.flatMap(item => mismatches(item, schema.items, `${at}[]`))
  if (types[0] !== 'object') return []

  /** @type {string[]} */
  const required = schema.required ?? []
  return [
    ...required.filter(key => !(key in value)).map(key => `${at}.${key} is missing`),
    ...Object.entries(value).flatMap(([key, member]) => schema.properties && !schema.properties[key] ? [`${at}.${key} is unknown`]
      : mismatches(member, schema.properties?.[key] ?? schema.additionalProperties, `${at}.${key}`))]
}

/** @type {(request: Request) => string[]} */
export function faultsOfRequest(request) {
  const call = `${request.method} ${request.path}`
  const operation = operationOf(request)
  if (!operation) return [`${call} is no call`]

  /** @type {{name: string}[]} */
  const parameters = operation.parameters ?? []
  const unknown = [...new URL(request.path, 'https://node').searchParams.keys()].filter(key => !parameters.some(p => p.name === key))
  const schema = operation.requestBody?.content['application/json']?.schema

  return [...unknown.map(key => `${call} has no parameter ${key}`), ...mismatches(request.body ?? {}, schema, `${call}: body`)]
}

/** @type {(request: Request, answer: Answer) => string[]} */
export function faultsOfAnswer(request, { status, body }) {
  const responses = operationOf(request)?.responses
  const schema = (responses?.[status] ?? responses?.default)?.content?.['application/json']?.schema

  return mismatches(body, schema, `${request.method} ${request.path}: answer`)
}
