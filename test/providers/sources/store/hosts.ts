import { once } from 'node:events'
import {
  closeSync,
  existsSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeSync,
} from 'node:fs'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { join } from 'node:path'
import type { Test } from 'tap'
import { noLeader } from '../../../../consensus/errors.ts'
import type { Member, MemberStatus } from '../../../../discovery/membership/types.ts'
import type { BlobReader } from '../../../../providers/sources/blobs.ts'
import type { SourceEntry } from '../../../../providers/sources/entry.ts'
import {
  buildManifest,
  entriesOf,
  type Manifest,
  pageBlob,
  rootBlob,
} from '../../../../providers/sources/manifest.ts'
import { SourceRecords } from '../../../../providers/sources/records.ts'
import { type Source, withRevision } from '../../../../providers/sources/source.ts'
import { HostCopies } from '../../../../providers/sources/store/host-copies.ts'
import { TransferTraffic } from '../../../../providers/sources/transfer/protocol.ts'
import { Listeners } from '../../../../runtime/listeners.ts'
import { FakeConsensus } from '../../../agent/http/fake-consensus.ts'
import { silent } from '../../../consensus/cluster.ts'
import { FakeTimers } from '../../../fake-timers.ts'
import { MEMORY_DIR } from '../../../memory-dir.ts'
import { until } from '../../../until.ts'

export type Files = Readonly<Record<string, string | Buffer>>
export const NEVER = new AbortController().signal
const KEYS = { backedUp: 'b/', transient: 't/' }

/** Its wall clock begins a little ahead, so that no file seems to be from the future. */
export class FakeClock extends FakeTimers {
  wallAtStart = Date.now() + 60_000
  wall(): number {
    return this.wallAtStart + this.now()
  }
}

export function folderOf(t: Test): string {
  const folder = mkdtempSync(join(MEMORY_DIR, 'copies-'))
  t.teardown(() => rmSync(folder, { recursive: true, force: true }))
  return folder
}

export async function contentsOf(reader: BlobReader, hashes: readonly string[]): Promise<Buffer[]> {
  const contents: Buffer[] = []
  for await (const { content } of reader.read(hashes, NEVER))
    contents.push(Buffer.concat(await Array.fromAsync(content)))
  return contents
}

export function packsIn(folder: string): string[] {
  const names = existsSync(folder) ? readdirSync(folder) : []
  return names.filter((name) => name.includes('.pack')).map((name) => join(folder, name))
}

export function bytesIn(folder: string): number {
  return packsIn(folder).reduce(
    (sum, path) => sum + (statSync(path, { throwIfNoEntry: false })?.size ?? 0),
    0,
  )
}

/** Changes one bit of this content in each pack that has it. */
export function damage(folder: string, content: string | Buffer): void {
  const hits = packsIn(folder).filter((path) => {
    const bytes = readFileSync(path)
    const at = bytes.indexOf(content)
    if (at === -1) return false
    const file = openSync(path, 'r+')
    writeSync(file, Buffer.from([bytes.readUInt8(at) ^ 1]), 0, 1, at)
    closeSync(file)
    return true
  })
  if (hits.length === 0) throw new Error('no pack has that content')
}

/** Hosts with real stores and records, which reach each other over loopback. Time moves only when told to. */
export class Hosts {
  readonly client = new FakeConsensus()
  readonly clock = new FakeClock()
  readonly records = new SourceRecords({ client: this.client, keys: KEYS, log: silent })
  readonly all: TestHost[] = []
  readonly memberChanges = new Listeners<[Member, Member | undefined]>()
  bytesMax = 2 ** 30
  /** In real time, for the hosts that start from now on. */
  stallMs = 600_000
  readonly #t: Test
  #revisions = 0

  constructor(t: Test) {
    this.#t = t
  }

  async add(name: string, dataDir?: string): Promise<TestHost> {
    const host = new TestHost(this, name, dataDir ?? folderOf(this.#t))
    this.all.push(host)
    this.#t.teardown(() => host.stop())
    await host.start()
    return host
  }

  /** Records a revision that `node` has. */
  async record(name: string, { id, files, bytes }: Manifest, node: string): Promise<Source> {
    const at = new Date(this.clock.wall() + ++this.#revisions).toISOString()
    const revision = { id, files, bytes, at, node, by: node, commit: null, cause: 'push' } as const
    const empty = { name, origin: null, everyMs: null, request: '', fetched: null, revisions: [] }
    return (await this.records.change(
      name,
      (old) => ({ source: withRevision(old ?? empty, revision) }),
      {},
    )) as Source
  }

  async remove(name: string): Promise<void> {
    await this.records.change(name, () => ({ source: null }), {})
    await this.records.refresh({})
  }

  /** Writes or deletes a record as a restore does. */
  async restore(name: string, source: Source | null): Promise<void> {
    const key = this.records.prefixes.sources + name
    const value = Buffer.from(JSON.stringify(source))
    await this.client.propose(source ? { type: 'kv.set', key, value, flags: 0n } : { type: 'kv.delete', key })
  }

  /** As `until`, while time passes by `stepMs` between two looks. */
  passUntil(condition: () => unknown, stepMs = 500): Promise<unknown> {
    const look = async (): Promise<boolean> => {
      if (await condition()) return true
      this.clock.advance(stepMs)
      return false
    }
    return until(look, {
      why: () => [condition.toString(), ...this.all.map((host) => host.copies.report('site'))],
    })
  }
}

export class TestHost {
  readonly name: string
  readonly dataDir: string
  copies!: HostCopies
  traffic!: TransferTraffic
  status: MemberStatus = 'alive'
  /** False as for an older release. */
  acceptsSockets = true
  /** The state that it has replayed so far, while it knows no leader. */
  replayed: FakeConsensus | null = null
  /** Each of its answers ends or stalls after so many bytes. */
  fault: { readonly kind: 'cut' | 'stall'; readonly afterBytes: number } | null = null
  /** The hosts that have opened a socket to it. */
  readonly askedBy: string[] = []
  /** How many of its sockets stall now. */
  stalled = 0
  /** Each id that it has had as its current revision of `site`. */
  readonly history: (string | null)[] = []
  readonly #hosts: Hosts
  #stop: (() => Promise<void>) | null = null

  constructor(hosts: Hosts, name: string, dataDir: string) {
    this.#hosts = hosts
    this.name = name
    this.dataDir = dataDir
  }

  get member(): Member {
    return { id: this.name, name: this.name, status: this.status, address: '', incarnation: 0, meta: {} }
  }

  folder(source = 'site'): string {
    return join(this.dataDir, 'files', 'copies', source)
  }

  async start(): Promise<void> {
    const { client, clock, all, memberChanges } = this.#hosts
    const read: typeof client.read = async (consistency, call) => {
      if (this.replayed !== null && consistency !== 'stale') throw noLeader()
      return (this.replayed ?? client).read(consistency, call)
    }
    const records = new SourceRecords({
      client: { read, watch: client.watch.bind(client), propose: client.propose.bind(client) },
      keys: KEYS,
      log: silent,
    })
    this.traffic = new TransferTraffic(undefined, this.#hosts.stallMs)
    const peers = {
      node: this.name,
      membership: {
        members: () => all.map(({ member }) => member),
        onChange: memberChanges.add.bind(memberChanges),
      },
      connect: (peer: string) => (all.find(({ name }) => name === peer) as TestHost).accept(this.name),
      traffic: this.traffic,
    }
    const copies = new HostCopies(this.dataDir, {
      records,
      peers,
      clock,
      log: silent,
      bytesMax: () => this.#hosts.bytesMax,
    })
    this.copies = copies
    copies.onChange(() => {
      if (this.current() !== (this.history.at(-1) ?? null)) this.history.push(this.current())
    })
    await records.start()
    await copies.start()
    this.#stop = () => copies.stop().then(() => records.stop())
    this.become('alive')
  }

  async stop(): Promise<void> {
    const stop = this.#stop
    this.#stop = null
    this.become('failed')
    await stop?.()
  }

  become(status: MemberStatus): void {
    const previous = this.member
    this.status = status
    this.#hosts.memberChanges.notify(this.member, previous)
  }

  /** The other end of a socket that it serves. */
  async accept(from: string): Promise<Socket> {
    if (!this.acceptsSockets || this.#stop === null) throw new Error('that node accepts no such sockets')
    this.askedBy.push(from)
    const [near, far] = await socketPair()
    void this.copies.serve(far)
    if (this.fault === null) return near
    const { kind, afterBytes } = this.fault
    const [outer, inner] = await socketPair()
    inner.pipe(near)
    for (const socket of [near, inner]) socket.on('error', () => {})
    inner.on('close', () => near.destroy())
    let left = afterBytes
    near.on('data', (piece: Buffer) => {
      inner.write(piece.subarray(0, left))
      left -= piece.length
      if (left > 0) return
      near.pause()
      if (kind === 'cut') inner.end()
      else this.stalled += 1
    })
    return outer
  }

  current(source = 'site'): string | null {
    return this.copies.current(source)?.id ?? null
  }

  error(source = 'site'): string | null {
    return this.copies.report(source).error
  }

  /** Stores files and their manifest, and records nothing. */
  async store(files: Files, source = 'site', change = (entry: SourceEntry) => entry): Promise<Manifest> {
    const writer = await this.copies.blobs(source).writer()
    const entries: SourceEntry[] = []
    for (const [path, content] of Object.entries(files))
      entries.push(
        change({ kind: 'file', path, isExecutable: false, ...(await writer.add([Buffer.from(content)])) }),
      )
    const manifest = await buildManifest(entries)
    for (const blob of [...manifest.pages.map(pageBlob), rootBlob(manifest)]) await writer.add([blob])
    await writer.flush()
    await writer.close()
    return manifest
  }

  /** Makes the files the current revision, and answers its id when this host has it. */
  async push(files: Files, source = 'site'): Promise<string> {
    const manifest = await this.store(files, source)
    await this.#hosts.record(source, manifest, this.name)
    await until(() => this.current(source) === manifest.id)
    return manifest.id
  }

  /** Whether the disk of this host has exactly these files as a revision. */
  async holds(id: string, files: Files, source = 'site'): Promise<boolean> {
    const blobs = this.copies.blobs(source)
    try {
      await contentsOf(blobs, [id])
      const manifest = await this.copies.manifest(source, id, NEVER)
      await contentsOf(
        blobs,
        manifest.pages.map(({ hash }) => hash),
      )
      const entries = [...entriesOf(manifest)].filter((entry) => entry.kind === 'file')
      const contents = await contentsOf(
        blobs,
        entries.map(({ hash }) => hash),
      )
      return (
        entries.length === Object.keys(files).length &&
        entries.every(({ path }, i) => contents[i]?.equals(Buffer.from(files[path] ?? '')))
      )
    } catch {
      return false
    }
  }
}

async function socketPair(): Promise<readonly [Socket, Socket]> {
  const server = createServer({ noDelay: true }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const near = connect({ port: (server.address() as AddressInfo).port, host: '127.0.0.1', noDelay: true })
  const [[far]] = await Promise.all([once(server, 'connection'), once(near, 'connect')])
  server.close()
  return [near, far]
}
