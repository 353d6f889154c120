import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import packet from 'dns-packet'
import { type Rfc2136Options, Rfc2136Writer } from '../../../../providers/public-dns/rfc2136/writer.ts'
import { MEMORY_DIR } from '../../../memory-dir.ts'
import { missingPrograms, programPath } from '../../../real/dns-tools.ts'
import { reservePorts } from '../../../real/ports.ts'
import { until } from '../../../until.ts'
import { askServer, startDnsProxy } from './dns-proxy.ts'
import { Faults } from './faults.ts'
import { addressesAt, type TestZone, ZONE, type ZoneRecord } from './test-zone.ts'

const run = promisify(execFile)
const LIFETIME_SECONDS = 1800

/** Why BIND cannot be started here; false if it can. */
export const BIND_MISSING = missingPrograms({
  named: 'bind9',
  'tsig-keygen': 'bind9',
  nsupdate: 'bind9-dnsutils',
})

interface BindOptions {
  readonly zone?: string
  /** Whether the key `agent` may transfer the zone. Default true. */
  readonly transfer?: boolean
  /** The rules of the update policy for the key `agent`. */
  readonly grants?: string
  readonly algorithm?: string
  /** More zones of the server, each with more of its options. No NS record leads to them. */
  readonly others?: Readonly<Record<string, string>>
  /** More options of the zone. */
  readonly settings?: string
  /** More lines of the zone file. */
  readonly lines?: readonly string[]
}

/** A real BIND 9. Its `options` lead through a proxy with the faults. */
export interface Bind extends TestZone<Rfc2136Options> {
  /** The port of the server itself on 127.0.0.1, for dig. */
  readonly port: number
  /** It logs each change, and the reason of each refusal. */
  log(): string
}

/** Starts BIND with a zone that has an NS record and the address of `ns`. */
export async function startBind(given: BindOptions = {}): Promise<Bind> {
  const { zone = ZONE } = given
  const folder = mkdtempSync(join(MEMORY_DIR, 'bind-'))
  const ports = reservePorts()
  const port = await ports.next()
  await configure(folder, port, given)
  const named = await startNamed(folder)
  const faults = new Faults()
  const proxy = await startDnsProxy(port, faults)
  const options = {
    zone,
    server: { host: '127.0.0.1', port: proxy.port },
    keyFile: join(folder, 'agent.key'),
  }
  const edit = async (command: string, type: string, value: string): Promise<void> => {
    const running = run('nsupdate', ['-v', '-k', join(folder, 'person.key')], { timeout: 20_000 })
    const data = type === 'TXT' ? `"${value}"` : value
    running.child.stdin?.end(
      `server 127.0.0.1 ${port}\nzone ${zone}\nupdate ${command} ${type} ${data}\nsend\n`,
    )
    await running
  }
  return {
    zone,
    port,
    options,
    faults,
    log: named.log,
    writer: (other) => new Rfc2136Writer({ ...options, ...other }),
    add: (name, type, value, ttlSeconds = 300) => edit(`add ${name} ${ttlSeconds}`, type, value),
    remove: (name, type, value) => edit(`delete ${name}`, type, value),
    records: () => transfer(port, zone),
    addresses: async (name) => addressesAt(await transfer(port, zone), name),
    async stop() {
      proxy.stop()
      await named.stop()
      ports.release()
      rmSync(folder, { recursive: true, force: true })
    },
  }
}

async function configure(folder: string, port: number, options: BindOptions): Promise<void> {
  const {
    zone = ZONE,
    algorithm = 'hmac-sha256',
    grants = `grant agent zonesub A AAAA; grant agent subdomain _constellation.${zone} TXT;`,
    lines = [],
  } = options
  for (const name of ['agent', 'person']) {
    const { stdout } = await run(programPath('tsig-keygen') ?? '', ['-a', algorithm, name])
    writeFileSync(join(folder, `${name}.key`), stdout, { mode: 0o600 })
  }
  const start = ['$TTL 300', '@ SOA ns admin 1 7200 900 604800 5', '@ NS ns', 'ns A 127.0.0.1']
  writeFileSync(join(folder, 'zone'), [...start, ...lines, ''].join('\n'))
  writeFileSync(join(folder, 'other'), [...start, ''].join('\n'))
  const others = Object.entries(options.others ?? {}).map(
    ([name, more]) => `zone "${name}" { type primary; file "other"; ${more} };`,
  )
  writeFileSync(
    join(folder, 'named.conf'),
    `options {
      directory "${folder}"; pid-file none; session-keyfile none;
      listen-on port ${port} { 127.0.0.1; }; listen-on-v6 { none; };
      notify no; recursion no; dnssec-validation no;
    };
    controls { };
    ${others.join('\n')}
    include "${folder}/agent.key";
    include "${folder}/person.key";
    zone "${zone}" {
      type primary; file "zone"; ${options.settings ?? ''}
      allow-transfer { ${options.transfer === false ? '!' : ''}key agent; 127.0.0.1; };
      update-policy { ${grants} grant person zonesub ANY; };
    };`,
  )
}

async function startNamed(folder: string): Promise<{ log(): string; stop(): Promise<void> }> {
  const command = [programPath('named') ?? '', '-4', '-g', '-n', '1', '-c', join(folder, 'named.conf')]
  const child = spawn('timeout', [String(LIFETIME_SECONDS), ...command], {
    stdio: ['ignore', 'ignore', 'pipe'],
  })
  const ended = once(child, 'close')
  const kill = (): void => void child.kill()
  process.once('exit', kill)
  let log = ''
  child.stderr.on('data', (chunk) => {
    log += chunk
  })
  const stop = async (): Promise<void> => {
    process.off('exit', kill)
    kill()
    await ended
  }
  await until(() => / running\n/.test(log), { why: () => log }).catch(async (error) => {
    await stop()
    throw error
  })
  return { log: () => log, stop }
}

/** Reads the zone with another decoder than the writer's. */
async function transfer(port: number, zone: string): Promise<readonly ZoneRecord[]> {
  const messages = await askServer(port, packet.encode({ questions: [{ name: zone, type: 'AXFR' }] }))
  return messages
    .flatMap((message) => packet.decode(message).answers ?? [])
    .flatMap((record) => {
      if (record.type === 'SOA' || record.type === 'OPT') return []
      const { name, type, data, ttl = 0 } = record
      const value =
        typeof data === 'string' || Array.isArray(data) ? [data].flat().join('') : JSON.stringify(data)
      return [{ name: name.toLowerCase(), type, value, ttlSeconds: ttl }]
    })
}
