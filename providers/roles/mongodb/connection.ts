import { addAbortListener } from 'node:events'
import { type Document, MongoClient, MongoServerError } from 'mongodb'
import { formatHostPort, hostOf } from '../../../discovery/host-port.ts'
import type { DatabaseTarget } from '../driver.ts'
import { RoleError } from '../errors.ts'
import { loginError } from '../login.ts'
import { GuardedConnection } from './guarded.ts'

/** Unauthorized and AuthenticationFailed. */
const NOT_LET_IN: readonly unknown[] = [13, 18]

/** Runs a command in the database `admin`. @throws RoleError `ROL_LOGIN`, or what the library throws */
export type MongoCommand = (command: Document) => Promise<Document>

/** Connects to this one server, never to others of its set, until the signal aborts. It logs in if there is a password. */
export async function connectMongo(
  { host, port, login }: DatabaseTarget,
  signal: AbortSignal,
): Promise<MongoCommand> {
  signal.throwIfAborted()
  // The address comes from a registration, and must not add options or hosts to the URL.
  if (hostOf(host) === null) throw new RoleError('ROL_FAILED', 'its address is no IP address or host name')
  const client = new MongoClient(`mongodb://${formatHostPort({ host, port })}`, {
    directConnection: true,
    maxPoolSize: 1,
    serverMonitoringMode: 'poll',
    ...{ connectionType: GuardedConnection },
    appName: 'constellation',
    ...(login.password !== '' && {
      auth: { username: login.user || 'root', password: login.password },
      authSource: login.database || 'admin',
    }),
  })
  addAbortListener(signal, () => void client.close().catch(() => {}))
  const explain = (error: unknown): never => {
    const isLogin = error instanceof MongoServerError && NOT_LET_IN.includes(error.code)
    throw isLogin ? loginError(login, error.codeName ?? error.message) : error
  }
  // After a refused connection the library would keep trying for half a minute.
  const refused = new Promise<never>((_, reject) =>
    client.once('serverHeartbeatFailed', ({ failure }) => reject(failure)),
  )
  await Promise.race([client.connect(), refused]).catch(explain)
  return (command) => client.db('admin').command(command).catch(explain)
}
