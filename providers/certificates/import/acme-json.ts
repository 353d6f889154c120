import { fieldsOf, isObject, parseJson } from '../../../runtime/json.ts'
import { shorten } from '../../../runtime/text.ts'
import { fromBase64 } from './pem.ts'
import { ImportRefusal } from './refusal.ts'

/** What one resolver of Traefik has stored. Bytes are empty where a field is missing or is not base64. */
export interface AcmeJsonResolver {
  /** Empty in a file of Traefik 1, which has only one. */
  readonly name: string
  /** Null until the CA has confirmed one. The key is DER. */
  readonly account: { readonly url: string; readonly key: Buffer } | null
  /** Chain and key are PEM. */
  readonly certificates: readonly { readonly domain: string; readonly chain: Buffer; readonly key: Buffer }[]
}

const FIELDS = /"(Account|Certificates)"\s*:/i

/**
 * The resolvers in Traefik's acme.json; null if the text is something else.
 * @throws ImportRefusal `unreadable` for broken JSON. The message of the parser is not passed on, because it quotes the text.
 */
export function readAcmeJson(text: string): readonly AcmeJsonResolver[] | null {
  if (!text.trimStart().startsWith('{') || !FIELDS.test(text)) return null
  const file = parseJson(text)
  if (!isObject(file))
    throw new ImportRefusal(
      'unreadable',
      'it looks like an acme.json, but is cut off or not valid JSON; copy it again while Traefik orders nothing',
    )
  const isResolver = (value: unknown): boolean => {
    const certificates = field(value, 'certificates')
    return (
      certificates === null ||
      Array.isArray(certificates) ||
      field(field(value, 'account'), 'privatekey') !== undefined
    )
  }
  const resolvers = isResolver(file)
    ? [['', file] as const]
    : Object.entries(file).filter(([, each]) => isResolver(each))
  return resolvers.length === 0 ? null : resolvers.map(([name, stored]) => resolverOf(name, stored))
}

function resolverOf(name: string, stored: unknown): AcmeJsonResolver {
  const account = field(stored, 'account')
  const url = field(field(account, 'registration'), 'uri')
  const certificates = field(stored, 'certificates')
  return {
    name: shorten(name, 64),
    account:
      typeof url === 'string' && url !== '' ? { url, key: bytesOf(field(account, 'privatekey')) } : null,
    certificates: (Array.isArray(certificates) ? certificates : []).map((entry, at) => {
      const main = field(field(entry, 'domain'), 'main')
      return {
        domain: typeof main === 'string' && /^[\w*.:-]{1,253}$/.test(main) ? main : `entry ${at + 1}`,
        chain: bytesOf(field(entry, 'certificate')),
        key: bytesOf(field(entry, 'key')),
      }
    }),
  }
}

/** Go matches the names of fields in any case, and versions of Traefik differ in it. */
function field(value: unknown, name: string): unknown {
  return Object.entries(fieldsOf(value)).find(([key]) => key.toLowerCase() === name)?.[1]
}

function bytesOf(value: unknown): Buffer {
  return (typeof value === 'string' ? fromBase64(value) : null) ?? Buffer.alloc(0)
}
