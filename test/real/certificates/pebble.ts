import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { issueForServer, makeAuthority } from '../../../agent/security/tls/issue.ts'
import { httpRequest } from '../../../runtime/http-request.ts'
import { until } from '../../until.ts'
import { runCommand, startCommand } from '../command.ts'
import { programPath } from '../dns-tools.ts'
import { reservePorts } from '../ports.ts'

/** Debian's pebble has neither renewal information nor profiles. `TEST_PEBBLE` names the program of a later release. */
const PROGRAM = process.env.TEST_PEBBLE ?? programPath('pebble')
const DAY_MS = 24 * 3_600_000

/** The reason to skip a test that needs pebble, or false. */
export const lacksPebble: string | false = PROGRAM === null && 'needs pebble (Debian: pebble)'

export interface PebbleOptions {
  /** `HOST:PORT` of the only name server that it asks, over UDP and TCP. Without one, every challenge passes unseen. */
  readonly dnsServer: string | null
  /** The address that it listens on. Default 127.0.0.1. */
  readonly host?: string
  /** Default: a free one. */
  readonly port?: number
  /** Where it fetches the answers to HTTP-01. Default 80. It follows redirects to any port. */
  readonly httpPort?: number
  /** The lifetime of its certificates. Default 90 days. */
  readonly validityS?: number
  /** More profiles and their lifetimes. A later pebble picks any profile for an order that names none. */
  readonly profilesS?: Readonly<Record<string, number>>
  /** Key ids and their keys in base64url. With these it demands an external account. */
  readonly externalAccounts?: Readonly<Record<string, string>>
  /** Default 5. */
  readonly refusedNoncesPercent?: number
  /** How often an order gets an authorization that is valid already. Default 0. */
  readonly reusedAuthorizationsPercent?: number
  /** What runs it and the `curl` that asks it, such as `['ip', 'netns', 'exec', 'ca']`. */
  readonly prefix?: readonly string[]
}

/** Let's Encrypt's test CA, running. */
export interface Pebble {
  readonly directoryUrl: string
  /** PEM: what a client of the CA must trust. `serverRootFile` holds the same. */
  readonly serverRoot: string
  readonly serverRootFile: string
  /** PEM: what a visitor must trust. */
  readonly root: string
  readonly pid: number
  /** How many it has made so far. Its log tells, which may arrive just after its answer. */
  accounts(): number
  orders(): number
  issued(): number
  log(): string
  stop(): Promise<void>
}

/** Starts pebble with a new root and no accounts, for an hour at most. */
export async function startPebble(options: PebbleOptions): Promise<Pebble> {
  const { host = '127.0.0.1', prefix = [], dnsServer } = options
  const folder = mkdtempSync(join(tmpdir(), 'pebble-'))
  const file = (name: string, text: string): string => {
    writeFileSync(join(folder, name), text, { mode: name === 'key.pem' ? 0o600 : 0o644 })
    return join(folder, name)
  }
  const ports = reservePorts()
  const address = `${host}:${options.port ?? (await ports.next())}`
  const management = `${host}:${await ports.next()}`
  const authority = makeAuthority('pebble', Date.now())
  const server = issueForServer(authority, { name: 'pebble', now: Date.now(), lifetimeMs: DAY_MS }, [host])
  const serverRootFile = file('server-root.pem', authority.cert)
  const pebble = {
    ...issuing(options),
    listenAddress: address,
    managementListenAddress: management,
    certificate: file('cert.pem', server.cert),
    privateKey: file('key.pem', server.key),
  }
  const config = file('config.json', JSON.stringify({ pebble }))
  // Without the flag it would ask this machine's resolver.
  const command = [
    ...prefix,
    PROGRAM ?? 'pebble',
    '-strict',
    '-config',
    config,
    '-dnsserver',
    dnsServer ?? management,
  ]
  const running = startCommand(command[0] ?? '', command.slice(1), {
    env: variables(options),
    timeoutMs: 3_600_000,
  })
  const log = () => running.out() + running.err()
  const count = (line: string) => () => running.out().split(line).length - 1
  const stop = async () => {
    running.signal('SIGKILL')
    await running.ended
    ports.release()
    rmSync(folder, { recursive: true, force: true })
  }
  const get = async (url: string): Promise<string> =>
    prefix.length === 0
      ? (await httpRequest(url, { bytesMax: 2 ** 20, connection: { ca: authority.cert } })).text
      : (
          await runCommand(prefix[0] ?? '', [
            ...prefix.slice(1),
            'curl',
            '-s',
            '--cacert',
            serverRootFile,
            url,
          ])
        ).out
  try {
    const directoryUrl = `https://${address}/dir`
    await until(async () => (await get(directoryUrl)).includes('newOrder'), { within: 60_000, why: log })
    return {
      directoryUrl,
      serverRoot: authority.cert,
      serverRootFile,
      root: await until(async () => (await get(`https://${management}/roots/0`)) || null, { why: log }),
      pid: running.pid,
      accounts: count(' accounts in memory'),
      orders: count('Added order '),
      issued: count('Issued certificate serial '),
      log,
      stop,
    }
  } catch (error) {
    await stop()
    throw error
  }
}

/** Debian's pebble reads `certificateValidityPeriod`, later ones read `profiles`, and each ignores what it does not know. */
function issuing({
  httpPort = 80,
  validityS = 90 * 86_400,
  profilesS,
  externalAccounts,
}: PebbleOptions): object {
  const profiles = Object.entries({ default: validityS, ...profilesS })
  return {
    httpPort,
    tlsPort: 443,
    keyAlgorithm: 'ecdsa',
    certificateValidityPeriod: validityS,
    profiles: Object.fromEntries(
      profiles.map(([name, validityPeriod]) => [name, { description: name, validityPeriod }]),
    ),
    externalAccountBindingRequired: externalAccounts !== undefined,
    externalAccountMACKeys: externalAccounts ?? {},
  }
}

function variables(options: PebbleOptions): Readonly<Record<string, string>> {
  return {
    PEBBLE_VA_NOSLEEP: '1',
    PEBBLE_VA_ALWAYS_VALID: options.dnsServer === null ? '1' : '0',
    PEBBLE_WFE_NONCEREJECT: String(options.refusedNoncesPercent ?? 5),
    PEBBLE_AUTHZREUSE: String(options.reusedAuthorizationsPercent ?? 0),
  }
}
