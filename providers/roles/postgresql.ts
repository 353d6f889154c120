import { addAbortListener } from 'node:events'
import pg from 'pg'
import type { DatabaseTarget, RoleAnswer, RoleDriver } from './driver.ts'
import { RoleError } from './errors.ts'
import { guard } from './guard.ts'
import { loginError } from './login.ts'

/** SQLSTATE: wrong user or password, no such database, no right. */
const NOT_LET_IN = /^(28...|3D000|42501)$/
const TOO_MANY_CONNECTIONS = '53300'
const NOT_AUTHORIZED = '28000'
/** The type of a message and its length, which counts all but the type. */
const HEADER_BYTES = 5

/** Asks `pg_is_in_recovery()`, which every version answers to every user. */
export const driver: RoleDriver =
  ({ wake }) =>
  async (target, signal) => {
    const client = await logIn(target, signal)
    client.on('end', () => signal.aborted || wake())
    return async (): Promise<RoleAnswer> => {
      const { rows } = await client.query<{ standby: unknown }>('select pg_is_in_recovery() as standby')
      const standby = rows[0]?.standby
      if (typeof standby !== 'boolean') throw new RoleError('ROL_FAILED', 'it does not answer as PostgreSQL')
      return standby
        ? { role: 'replica', words: 'replica: PostgreSQL is a hot standby' }
        : { role: 'primary', words: 'primary: PostgreSQL is not in recovery' }
    }
  }

/** As libpq with `sslmode=allow`: it uses TLS if pg_hba.conf demands that. */
async function logIn(target: DatabaseTarget, signal: AbortSignal): Promise<pg.Client> {
  try {
    return await connect(target, false, signal).catch((plain: unknown) => {
      if (!(plain instanceof pg.DatabaseError) || plain.code !== NOT_AUTHORIZED) throw plain
      return connect(target, true, signal).catch((secure: unknown) => {
        throw secure instanceof pg.DatabaseError || secure instanceof RoleError ? secure : plain
      })
    })
  } catch (error) {
    if (!(error instanceof pg.DatabaseError)) throw error
    if (NOT_LET_IN.test(error.code ?? '')) throw loginError(target.login, error.message)
    throw error.code === TOO_MANY_CONNECTIONS ? new RoleError('ROL_BUSY', error.message) : error
  }
}

async function connect(
  { host, port, login }: DatabaseTarget,
  tls: boolean,
  signal: AbortSignal,
): Promise<pg.Client> {
  signal.throwIfAborted()
  const client = new pg.Client({
    host,
    port,
    user: login.user || 'postgres',
    database: login.database || 'postgres',
    // Without a function the library would send PGPASSWORD or a line of ~/.pgpass.
    password: () => {
      if (login.password === '') throw loginError(login, 'PostgreSQL asks for a password')
      return login.password
    },
    ssl: tls && { rejectUnauthorized: false },
    application_name: 'constellation',
  })
  // The next query fails with the same error.
  client.on('error', () => {})
  const { connection } = client
  const protect = (): void => void connection.on('readyForQuery', guard(connection.stream, wholeMessages()))
  // With TLS the library reads from a second socket.
  if (tls) connection.once('sslconnect', protect)
  else protect()
  addAbortListener(signal, () => client.connection.stream.destroy())
  await client.connect()
  return client
}

/** Passes only whole messages. The library loops for ever on an error or a notice that lacks its two closing zeros. */
function wholeMessages(): (chunk: Buffer) => readonly Buffer[] {
  let waiting: Buffer = Buffer.alloc(0)
  return (chunk) => {
    const whole: Buffer[] = []
    waiting = Buffer.concat([waiting, chunk])
    while (waiting.length >= HEADER_BYTES && waiting.readUInt32BE(1) < waiting.length) {
      const message = waiting.subarray(0, waiting.readUInt32BE(1) + 1)
      const hasFields = /[EN]/.test(message.toString('latin1', 0, 1))
      if (message.length < HEADER_BYTES || (hasFields && message.readUInt16BE(message.length - 2) !== 0))
        throw new Error('it does not answer as PostgreSQL')
      whole.push(message)
      waiting = waiting.subarray(message.length)
    }
    return whole
  }
}
