import { dirname, isAbsolute, join } from 'node:path'
import { SERVICE_SOCKET } from '../../process/service-socket.ts'
import type { Given } from '../given.ts'
import type { Section } from '../setting.ts'
import type { Config } from '../types.ts'
import { integer, oneOf, path, text } from '../values.ts'

const SOCKET_PATH_BYTES_MAX = 107

/** The settings of the unix socket, the audit log and the limits. */
export const REQUEST_SETTINGS = {
  'http.socket': {
    kind: text(`an absolute path of at most ${SOCKET_PATH_BYTES_MAX} bytes, or off`, (value) => {
      if (value !== 'off' && !isAbsolute(path().fromText(value))) throw new Error('is not an absolute path')
      if (Buffer.byteLength(value) > SOCKET_PATH_BYTES_MAX) throw new Error('is too long for a socket')
      return value
    }),
    default: `${SERVICE_SOCKET} under the systemd unit, else off`,
    doc: 'A unix socket with the HTTP API. Only root and the user of the agent can open it, and they need no token.',
    read: ({ socket }) => socket ?? 'off',
  },
  'audit.to': {
    kind: oneOf(['auto', 'file', 'journal', 'off']),
    default: 'auto; file if audit.file is set or writes stop',
    doc: 'Where writes and denials are recorded. `auto` uses the file while access control is on; `journal` is standard output.',
    read: ({ audit }) => audit.to,
  },
  'audit.file': {
    kind: path(),
    default: 'audit/audit.jsonl in data_dir',
    doc: 'File of the audit log. Older files end in `.1`, `.2` and so on.',
    read: ({ audit }) => audit.file,
  },
  'audit.file_bytes_max': {
    kind: integer(4096, 2 ** 30),
    default: '16777216',
    doc: 'Size at which the file of the audit log is rotated.',
    read: ({ audit }) => audit.fileBytesMax,
  },
  'audit.files': {
    kind: integer(2, 100),
    default: '8',
    doc: 'How many files of the audit log are kept, the current one included.',
    read: ({ audit }) => audit.files,
  },
  'audit.when_full': {
    kind: oneOf(['stop_record', 'stop_writes']),
    default: 'stop_record',
    doc: 'What stops while the file of the audit log cannot be written.',
    read: ({ audit }) => audit.whenFull,
  },
  'limits.requests_per_second': {
    kind: integer(0, 1_000_000),
    default: '20000 while access control is on, except for operators',
    doc: 'Requests a second that this node answers for one token, or for one address without a token. 0 means no limit.',
    reloadable: true,
    read: ({ limits }) => limits.requestsPerSecond,
  },
  'limits.burst': {
    kind: integer(1, 10_000_000),
    default: 'five times limits.requests_per_second',
    doc: 'Requests that a token or an address may send at once after a pause.',
    reloadable: true,
    read: ({ limits }) => limits.burst,
  },
} satisfies Section

/** These settings with their defaults. Refuses what is wrong with them taken together. */
export function requestConfig(given: Given, dataDir: string): Pick<Config, 'socket' | 'audit' | 'limits'> {
  const get = given.reader<typeof REQUEST_SETTINGS>()
  const socket =
    get('http.socket') ??
    (given.surroundings.env.RUNTIME_DIRECTORY === dirname(SERVICE_SOCKET) ? SERVICE_SOCKET : 'off')
  const whenFull = get('audit.when_full') ?? 'stop_record'
  const to =
    get('audit.to') ?? (given.found.has('audit.file') || whenFull === 'stop_writes' ? 'file' : 'auto')
  if (to === 'journal' && whenFull === 'stop_writes') {
    given.refuse(
      'audit.when_full',
      'stop_writes needs audit.to: file, because the journal does not tell when it drops a line',
    )
  }
  return {
    socket: socket === 'off' ? null : socket,
    audit: {
      to,
      file: get('audit.file') ?? join(dataDir, 'audit', 'audit.jsonl'),
      fileBytesMax: get('audit.file_bytes_max') ?? 16 * 1024 * 1024,
      files: get('audit.files') ?? 8,
      whenFull,
    },
    limits: {
      requestsPerSecond: get('limits.requests_per_second') ?? null,
      burst: get('limits.burst') ?? null,
    },
  }
}
