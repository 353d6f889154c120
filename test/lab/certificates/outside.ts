import { type ChildProcess, spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { runCommand } from '../../real/command.ts'
import { missingPrograms, programPath } from '../../real/dns-tools.ts'
import type { Hosts } from '../../real/hosts/hosts.ts'
import { until } from '../../until.ts'
import { FLOATING_ADDRESS } from '../lab.ts'
import { nowMs } from '../machines/visitor.ts'

/** Where the name server and the CAs are. */
export const OUTSIDE = '10.0.0.53'
const CA_NAME = 'ca.example.com'
/** The cluster may write this zone, but not example.com. */
export const WRITTEN_ZONE = 'example.org'
const APEX = ['$TTL 5', '@ SOA ns admin 1 7200 900 604800 5', '@ NS ns', `ns A ${OUTSIDE}`]
const NAMES = [`ca A ${OUTSIDE}`, `www A ${FLOATING_ADDRESS}`, 'old A 10.0.0.1', 'old.n1 A 10.0.0.1']

/** Why this machine cannot play the world outside the hosts; null if it can. */
export function outsideUnavailable(): string | null {
  return (
    missingPrograms({
      pebble: 'pebble',
      named: 'bind9',
      nsupdate: 'bind9-dnsutils',
      openssl: 'openssl',
      curl: 'curl',
    }) || null
  )
}

/** A line of a server's log, and when it came by {@link nowMs}. */
interface Line {
  readonly at: number
  readonly text: string
}

/** One pebble. What it has done is read from its log. */
export class Ca {
  readonly directory: string
  /** The root of the certificates that it issues, as PEM. */
  root = ''
  readonly lines: Line[] = []
  /** Gets each new line of the log at once. */
  onLine: (text: string) => void = () => {}

  constructor(port: number) {
    this.directory = `https://${CA_NAME}:${port}/dir`
  }

  get orders(): number {
    return this.lines.filter(({ text }) => text.includes('Added order')).length
  }

  /** Its certificates, oldest first. */
  get issued(): { readonly serial: bigint; readonly at: number }[] {
    return this.lines.flatMap(({ text, at }) => {
      const hex = /Issued certificate serial (\w+)/.exec(text)?.[1]
      return hex === undefined ? [] : [{ serial: BigInt(`0x${hex}`), at }]
    })
  }
}

/** A machine on the switch of the lab that stands for the internet: BIND with example.com and example.org, and CAs. */
export class Outside {
  /** The TSIG key for {@link WRITTEN_ZONE}, as tsig-keygen writes it. */
  readonly tsigKey =
    `key "agent" { algorithm hmac-sha256; secret "${randomBytes(32).toString('base64')}"; };\n`
  readonly #folder = mkdtempSync(join(tmpdir(), 'cst-outside-'))
  readonly #servers: ChildProcess[] = []
  #enter: readonly string[] = []
  #port = 14_000

  /** The root of the HTTPS of all directories, as PEM. */
  get directoryRoot(): string {
    return readFileSync(join(this.#folder, 'https.pem'), 'utf8')
  }

  /** Connects the machine and starts BIND. @throws Error if that does not start */
  async start(network: Hosts): Promise<void> {
    this.#enter = await network.connect('outside', OUTSIDE)
    await this.#run(`openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=${CA_NAME} \
      -addext subjectAltName=DNS:${CA_NAME} -keyout https.key -out https.pem`)
    this.#write('com.zone', [...APEX, ...NAMES, ''].join('\n'))
    this.#write('org.zone', [...APEX, `* A ${FLOATING_ADDRESS}`, ''].join('\n'))
    const configuration = `options {
        directory "${this.#folder}"; pid-file none; session-keyfile none; notify no; recursion no; dnssec-validation no;
      };
      controls { };
      ${this.tsigKey}
      zone "example.com" { type primary; file "com.zone"; allow-update { ${OUTSIDE}; }; };
      zone "${WRITTEN_ZONE}" {
        type primary; file "org.zone"; allow-transfer { key agent; };
        update-policy { grant agent zonesub A AAAA TXT; };
      };`
    const log: string[] = []
    const flags = ['-4', '-g', '-n', '1', '-c', this.#write('named.conf', configuration)]
    this.#serve([programPath('named') ?? '', ...flags], (line) => log.push(line))
    await until(() => log.some((line) => line.endsWith(' running')), { why: () => log.join('\n') })
  }

  /** Starts a CA whose certificates last this long. It validates each order anew, and refuses some nonces as pebble does. */
  async startCa(lifetimeSeconds: number): Promise<Ca> {
    const [port, management] = [this.#port++, this.#port++]
    const pebble = {
      listenAddress: `${OUTSIDE}:${port}`,
      managementListenAddress: `${OUTSIDE}:${management}`,
      certificate: join(this.#folder, 'https.pem'),
      privateKey: join(this.#folder, 'https.key'),
      httpPort: 80,
      tlsPort: 443,
      certificateValidityPeriod: lifetimeSeconds,
    }
    const file = this.#write(`pebble-${port}.json`, JSON.stringify({ pebble }))
    const ca = new Ca(port)
    const variables = ['PEBBLE_VA_NOSLEEP=1', 'PEBBLE_AUTHZREUSE=0']
    this.#serve(['env', ...variables, 'pebble', '-config', file, '-dnsserver', `${OUTSIDE}:53`], (text) => {
      ca.lines.push({ at: nowMs(), text })
      ca.onLine(text)
    })
    const place = `${CA_NAME}:${management}`
    ca.root = await until(
      () => this.#run(`curl -sSf --cacert https.pem --resolve ${place}:${OUTSIDE} https://${place}/roots/0`),
      { within: 60_000, why: () => ['pebble answers', ca.lines] },
    )
    return ca
  }

  /** Gives a name in example.com another address. */
  async point(name: string, address: string): Promise<void> {
    const update = [
      `server ${OUTSIDE}`,
      `update delete ${name} A`,
      `update add ${name} 5 A ${address}`,
      'send',
      '',
    ]
    await this.#run(`nsupdate ${this.#write('update', update.join('\n'))}`)
  }

  close(): void {
    for (const server of this.#servers) server.kill('SIGKILL')
    rmSync(this.#folder, { recursive: true, force: true })
  }

  #write(name: string, text: string): string {
    const file = join(this.#folder, name)
    writeFileSync(file, text)
    return file
  }

  async #run(script: string): Promise<string> {
    const [program = '', ...words] = this.#enter
    const { code, out, err } = await runCommand(program, [
      ...words,
      'sh',
      '-ec',
      `cd ${this.#folder}; ${script}`,
    ])
    if (code !== 0) throw new Error(`${script} ended with ${code}: ${err}`)
    return out
  }

  #serve(command: readonly string[], onLine: (line: string) => void): void {
    const [program = '', ...words] = this.#enter
    const env = { PATH: process.env.PATH }
    const server = spawn(program, [...words, ...command], { env, stdio: ['ignore', 'pipe', 'pipe'] })
    for (const input of [server.stdout, server.stderr]) createInterface({ input }).on('line', onLine)
    this.#servers.push(server)
  }
}
