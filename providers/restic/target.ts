import { posix } from 'node:path'
import { ResticError } from './errors.ts'

/** Where repositories are stored. `address` is the canonical spelling, and `node` is the name of a peer. */
export type ParsedTarget = { readonly address: string } & (
  | { readonly kind: 'peer'; readonly node: string; readonly path: string | null }
  | { readonly kind: 'path'; readonly node: null; readonly path: string }
  | { readonly kind: 's3'; readonly node: null }
  | ({ readonly kind: 'sftp'; readonly node: null } & SftpFolder)
)

export interface SftpFolder {
  readonly user: string
  readonly host: string
  readonly port: number
  /** A relative path begins in the user's home folder. */
  readonly path: string
}

const EXAMPLES =
  'write a host of the cluster (n3 or n3:/mnt/usb), a mounted path (/mnt/nas), s3:https://HOST/BUCKET/PREFIX or sftp:USER@HOST:/PATH'
const LENGTH_MAX = 1024
const HOST = String.raw`\w[\w.-]*|\[[\da-fA-F:.]+\]`
const USER = String.raw`\w[\w.@+-]*`
const S3 = new RegExp(String.raw`^(https?://)?((?:${HOST})(?::\d+)?)(/[a-z\d][\w.-]*(?:/[^?#%]*)?)$`, 'i')
const SFTP_URL = new RegExp(String.raw`^sftp://(${USER})@(${HOST})(?::(\d+))?/(.+)$`)
/** `HOST:2222/path` is refused, because it would be a folder named like the port. */
const SFTP_SHORT = new RegExp(String.raw`^(?:sftp:)?(${USER})@(${HOST}):()(?!\d+(?:[/:]|$))(.+)$`)
const PEER = /^(\w[\w.-]*)(?::(\/(?!\/).*))?$/

/** Reads a target as a user writes it. Errors never repeat the text, which may hold a password. @throws ResticError `RESTIC_INVALID` */
export function parseTarget(written: string): ParsedTarget {
  const text = written.trim()
  if (text.length > LENGTH_MAX || /\p{Cc}/u.test(text) || !text.isWellFormed())
    refuse(`is too long or has control characters; ${EXAMPLES}`)
  if (/^[^/:]+:(?!\/).*@/.test(text.replace(/^(s3:|sftp:)?(https?:)?(\/\/)?/, '')))
    refuse('must not contain a password; store the key as a secret, and name that with --secret')
  if (text.startsWith('/')) return { kind: 'path', node: null, address: cleaned(text), path: cleaned(text) }
  const [, node, folder] = PEER.exec(text) ?? []
  if (node !== undefined) {
    const path = folder === undefined ? null : cleaned(folder)
    return { kind: 'peer', node, path, address: path === null ? node : `${node}:${path}` }
  }
  if (text.startsWith('s3:')) return parseS3(text.slice(3))
  if (/^(sftp:|[^/:]+@)/.test(text)) return parseSftp(text)
  return refuse(`is not valid; ${EXAMPLES}`)
}

function parseS3(text: string): ParsedTarget {
  // After `s3://`, Amazon's tools expect a bucket and restic expects a host. Only a name without dots is certainly a bucket.
  const [, scheme = 'https://', host, path] =
    S3.exec(text.replace(/^\/\/(?=[\w-]+(\/|$))/, 's3.amazonaws.com/')) ?? []
  const url = URL.parse(`${scheme}${host}`)
  if (path === undefined || url === null)
    refuse('must name a server and a bucket, such as s3:https://s3.amazonaws.com/BUCKET/PREFIX')
  return { kind: 's3', node: null, address: `s3:${url.origin}${cleaned(path)}` }
}

function parseSftp(text: string): ParsedTarget {
  const [, user = '', name = '', digits, folder] = SFTP_URL.exec(text) ?? SFTP_SHORT.exec(text) ?? []
  const port = Number(digits || 22)
  if (folder === undefined || port < 1 || port > 65_535)
    refuse('must name a user, a host and a folder: sftp:USER@HOST:/PATH or sftp://USER@HOST:PORT//PATH')
  const path = cleaned(folder.replace(/^~(\/|$)/, './'))
  const host = name.toLowerCase()
  const isShort = port === 22 && !host.startsWith('[') && !/^\d/.test(path)
  const address = isShort ? `sftp:${user}@${host}:${path}` : `sftp://${user}@${host}:${port}/${path}`
  return { kind: 'sftp', node: null, address, user, host: host.replace(/[[\]]/g, ''), port, path }
}

function cleaned(path: string): string {
  if (path.split('/').includes('..')) refuse('must not contain ".."; write the whole path')
  return posix.join(path, '.')
}

function refuse(why: string): never {
  throw new ResticError('RESTIC_INVALID', `the target ${why}`)
}
