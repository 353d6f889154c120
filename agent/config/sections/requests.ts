import { dirname, isAbsolute, join } from 'node:path'
import { SERVICE_SOCKET } from '../../process/service-socket.ts'
import type { Given } from '../given.ts'
import { settingsOf, unset } from '../setting.ts'
import type { Config } from '../types.ts'
import { integer, oneOf, path, text } from '../values.ts'

const SOCKET_PATH_BYTES_MAX = 107

const setting = settingsOf((config) => config)
const audit = settingsOf((config) => config.audit)
const limit = settingsOf((config) => config.limits, { reloadable: true })

/** The settings of the unix socket, the audit log and the limits. */
export const REQUEST_SETTINGS = {
  'http.socket': setting(
    text(`an absolute path of at most ${SOCKET_PATH_BYTES_MAX} bytes, or off`, (value) => {
      if (value !== 'off' && !isAbsolute(path().fromText(value))) throw new Error('is not an absolute path')
      if (Buffer.byteLength(value) > SOCKET_PATH_BYTES_MAX) throw new Error('is too long for a socket')
      return value
    }),
    unset(`${SERVICE_SOCKET} under the systemd unit, else off`),
    'A unix socket with the HTTP API. Only root and the user of the agent can open it, and they need no token.',
    ({ socket }) => socket ?? 'off',
  ),
  'audit.to': audit(
    oneOf(['auto', 'file', 'journal', 'off']),
    unset('auto; file if audit.file is set or writes stop'),
    'Where writes and denials are recorded. `auto` uses the file while access control is on; `journal` is standard output.',
    'to',
  ),
  'audit.file': audit(
    path(),
    unset('audit/audit.jsonl in data_dir'),
    'File of the audit log. Older files end in `.1`, `.2` and so on.',
    'file',
  ),
  'audit.file_bytes_max': audit(
    integer(4096, 2 ** 30),
    '16777216',
    'Size at which the file of the audit log is rotated.',
    'fileBytesMax',
  ),
  'audit.files': audit(
    integer(2, 100),
    '8',
    'How many files of the audit log are kept, the current one included.',
    'files',
  ),
  'audit.when_full': audit(
    oneOf(['stop_record', 'stop_writes']),
    'stop_record',
    'What stops while the file of the audit log cannot be written.',
    'whenFull',
  ),
  'limits.requests_per_second': limit(
    integer(0, 1_000_000),
    unset('20000 while access control is on, except for operators'),
    'Requests a second that this node answers for one token, or for one address without a token. 0 means no limit.',
    ({ requestsPerSecond }) => requestsPerSecond,
  ),
  'limits.burst': limit(
    integer(1, 10_000_000),
    unset('five times limits.requests_per_second'),
    'Requests that a token or an address may send at once after a pause.',
    ({ burst }) => burst,
  ),
}

/** These settings with their defaults. Refuses what is wrong with them taken together. */
export function requestConfig(given: Given, dataDir: string): Pick<Config, 'socket' | 'audit' | 'limits'> {
  const get = given.reader(REQUEST_SETTINGS)
  const socket =
    get('http.socket') ??
    (given.surroundings.env.RUNTIME_DIRECTORY === dirname(SERVICE_SOCKET) ? SERVICE_SOCKET : 'off')
  const { file, ...log } = given.fields(REQUEST_SETTINGS)
  const to = log.to ?? (file !== null || log.whenFull === 'stop_writes' ? 'file' : 'auto')
  if (to === 'journal' && log.whenFull === 'stop_writes') {
    given.refuse(
      'audit.when_full',
      'stop_writes needs audit.to: file, because the journal does not tell when it drops a line',
    )
  }
  return {
    socket: socket === 'off' ? null : socket,
    audit: { ...log, to, file: file ?? join(dataDir, 'audit', 'audit.jsonl') },
    limits: { requestsPerSecond: get('limits.requests_per_second'), burst: get('limits.burst') },
  }
}
