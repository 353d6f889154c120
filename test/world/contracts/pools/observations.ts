import { execFile } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import fs from 'node:fs'
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { zstdCompressSync, zstdDecompressSync } from 'node:zlib'
import type { Pool, Pools } from '../../../../providers/pools/pool.ts'
import { CTIME_SETTLED_MS } from '../../../../runtime/change-time.ts'
import { livePool, signal, snapshot, transfer } from '../../../real/pools/site.ts'
import { until } from '../../../until.ts'
import { outcome } from '../contract.ts'

const MIB = 2 ** 20
const LONG_AGO = new Date(1e12)

/** The pools of a host whose disk has room for three small ones. */
export interface Subject {
  readonly pools: Pools
  /** The `data_dir`. */
  readonly folder: string
  /** Sends a request to the engine. */
  ask(request: string): Promise<unknown>
  /** Starts a container that does nothing with this bind. */
  run(name: string, bind: string): Promise<unknown>
}

/** All that a copy must keep of a tree. Large files are told by their size. */
function describe(folder: string): unknown[] {
  return ['', ...fs.readdirSync(folder, { recursive: true, encoding: 'utf8' })].sort().map((name) => {
    const path = `${folder}/${name}`
    const stats = fs.lstatSync(path)
    const { mode, uid, nlink, size, mtimeMs } = stats
    if (stats.isSymbolicLink()) return [name, fs.readlinkSync(path)]
    const content = stats.isFile() && [nlink, size < 100 ? fs.readFileSync(path, 'utf8') : size]
    return [name, mode, uid, mtimeMs === LONG_AGO.getTime(), content]
  })
}

function writeSample(folder: string): void {
  fs.mkdirSync(`${folder}/inner/empty`, { recursive: true, mode: 0o750 })
  for (const name of ['kept', 'changed', 'gone', 'inner/café']) fs.writeFileSync(`${folder}/${name}`, name)
  fs.writeFileSync(`${folder}/large`, randomBytes(2 * MIB))
  fs.linkSync(`${folder}/kept`, `${folder}/inner/hard`)
  fs.symlinkSync('../nowhere', `${folder}/link`)
  fs.chownSync(`${folder}/kept`, 70, 70)
  for (const name of ['changed', 'inner']) fs.utimesSync(`${folder}/${name}`, LONG_AGO, LONG_AGO)
}

/** One change keeps the size and the time of its file. */
function changeSample(folder: string): void {
  fs.writeFileSync(`${folder}/changed`, 'CHANGED')
  fs.utimesSync(`${folder}/changed`, LONG_AGO, LONG_AGO)
  fs.renameSync(`${folder}/gone`, `${folder}/new`)
  fs.chmodSync(`${folder}/inner/café`, 0o600)
}

const pairOf = ({ pools }: Subject): [Pool, Pool] => [pools.get('a'), pools.get('b')]

/** What is compared, in this order. Each builds on the pools that the earlier ones have left. */
export const OBSERVATIONS: Readonly<Record<string, (subject: Subject) => Promise<unknown>>> = {
  async 'a new pool is a file system of its own'({ pools, folder }) {
    const { freeBytes, ...support } = await pools.support(signal)
    const [{ path }] = [await livePool(pools, 'a'), await livePool(pools, 'b')]
    const { sizeBytes, pressure, hasSmallNodes } = await pools.get('a').maintain(signal)
    const stats = [folder, path, `${path}/live/`].map((each) => fs.statSync(each))
    return {
      ...{ support, sizeBytes, pressure, hasSmallNodes, names: fs.readdirSync(path).sort() },
      takenGib: Math.round((freeBytes - (await pools.support(signal)).freeBytes) / 2 ** 30),
      devices: new Set(stats.map(({ dev }) => dev)).size,
      inodes: stats.slice(1).map(({ ino }) => ino),
      tooLarge: await outcome(() => pools.create('c', 2 ** 31, signal)),
      missing: await outcome(() => pools.get('c').contents(signal)),
    }
  },

  async 'two passes copy a folder exactly, in and out'(subject) {
    const { pools, folder } = subject
    const [a] = pairOf(subject)
    const copy = (direction: 'in' | 'out', place: string, path: string, isFinal = true): Promise<void> =>
      a.copy({ direction, place: { path: `${folder}/${place}` }, path, isFinal }, signal)
    writeSample(`${folder}/source`)
    await sleep(CTIME_SETTLED_MS + 100)
    await copy('in', 'source', 'live/data', false)
    const first = describe(`${a.path}/live/data`)
    const { ino } = fs.statSync(`${a.path}/live/data/large`)
    changeSample(`${folder}/source`)
    await copy('in', 'source', 'live/data')
    await copy('in', 'source/kept', 'live/file')
    await copy('out', 'back', 'live/data')
    await a.writeText('live/note', 'text', signal)
    return {
      ...{ first, second: describe(`${a.path}/live/`), back: describe(`${folder}/back`) },
      isLargeCopiedOnce: fs.statSync(`${a.path}/live/data/large`).ino === ino,
      mib: Math.round((await pools.measure([{ path: `${folder}/source` }], signal)) / MIB),
      existing: await a.existing(['live/data/new', 'live/data/gone', 'live/file/below'], signal),
      throughLink: await outcome(() => a.readText('live/data/link/file', signal)),
      missing: await outcome(() => copy('out', 'back', 'live/nothing')),
    }
  },

  async 'each kind of change, and nothing else, calls for a snapshot'(subject) {
    const [a] = pairOf(subject)
    const file = `${a.path}/live/note`
    const changes = [
      () => fs.writeFileSync(file, 'T', { flag: 'r+' }),
      () => fs.appendFileSync(file, 'synced', { flush: true }),
      () => fs.chmodSync(file, 0o640),
      () => fs.readFileSync(file),
      () => a.writeText('beside', 'the subvolume', signal),
    ]
    const pauses: unknown[] = []
    let last = 'missing'
    for (const round of [undefined, 'regular', 'awaited'] as const)
      for (const change of changes.flatMap((each) => [each, () => {}])) {
        await change()
        const name = `c${pauses.length}`
        pauses.push(await snapshot(a, name, 1, last, round))
        if (pauses.at(-1) !== null) last = name
      }
    await a.deleteSnapshots((await a.contents(signal)).snapshots, signal)
    return [pauses, await a.contents(signal)]
  },

  async 'a snapshot keeps the inodes, and takes no writes'(subject) {
    const [a] = pairOf(subject)
    await snapshot(a, 's1')
    const [live, copy] = [`${a.path}/live/data`, `${a.path}/snapshots/s1/data`]
    const [original, copied] = [fs.statSync(live), fs.statSync(copy)]
    fs.writeFileSync(`${live}/changed`, 'later', { flag: 'r+' })
    await a.copySnapshot('s1', 'second', signal)
    await a.renameSnapshot('second', 'third', signal)
    return {
      content: describe(`${a.path}/snapshots/third`),
      same: (['dev', 'ino', 'birthtimeMs', 'ctimeMs'] as const).filter(
        (key) => original[key] === copied[key],
      ),
      write: await outcome(() => fs.writeFileSync(`${copy}/other`, '')),
      overwrite: await outcome(() => fs.writeFileSync(`${copy}/kept`, 'x')),
      move: await outcome(() => fs.renameSync(`${live}/kept`, `${a.path}/kept`)),
      ofNothing: await outcome(() => a.createLive(7, 'missing', signal)),
    }
  },

  async 'increments flow in both directions'(subject) {
    const [a, b] = pairOf(subject)
    const sizes = [await transfer(a, b, 's1', null)]
    await b.createLive(2, 's1', signal)
    fs.rmSync(`${b.path}/live/data/inner`, { recursive: true })
    fs.writeFileSync(`${b.path}/live/data/inner`, 'now a file')
    await snapshot(b, 's2', 2)
    sizes.push(await transfer(b, a, 's2', 's1'))
    fs.writeFileSync(`${b.path}/live/data/more`, randomBytes(3 * MIB))
    await snapshot(b, 's3', 2)
    sizes.push(await transfer(b, a, 's3', 's2'))
    await a.deleteSnapshots(['s2', 'third'], signal)
    sizes.push(await transfer(b, a, 's2', 's3'))
    await b.deleteLive(1, signal)
    return {
      mib: sizes.map((bytes) => Math.round(bytes / MIB)),
      copies: ['s2', 's3'].map((name) => describe(`${a.path}/snapshots/${name}`)),
      contents: [await a.contents(signal), await b.contents(signal)],
    }
  },

  async 'a broken stream or a wrong parent leaves nothing behind'(subject) {
    const [a, b] = pairOf(subject)
    await a.deleteSnapshots(['s3'], signal)
    const whole = await buffer(b.send('s3', 's2', signal))
    const receive = (bytes: Buffer, name = 's3'): Promise<unknown> =>
      outcome(() => a.receive(name, 's2', Readable.from([bytes]), signal))
    const failures = [
      await receive(whole.subarray(0, MIB)),
      await receive(zstdCompressSync(zstdDecompressSync(whole).subarray(0, -10))),
      await receive(whole, 'other'),
      await outcome(() => buffer(b.send('missing', 's2', signal))),
      await outcome(() => buffer(b.send('missing', null, signal))),
    ]
    await a.deleteSnapshots(['s2'], signal)
    failures.push(await receive(whole))
    await snapshot(a, 's2')
    failures.push(await receive(whole))
    return [failures, await a.contents(signal), fs.readdirSync(`${a.path}/incoming`)]
  },

  async 'running writers are frozen, and a paused one stays paused'(subject) {
    const [a] = pairOf(subject)
    await subject.run('writer', `${a.path}/live/data:/data`)
    await subject.run('reader', `${a.path}/live/data:/data:ro`)
    const pauses = [await snapshot(a, 'f1'), await snapshot(a, 'f2', 1, null, 'awaited')]
    await subject.ask('POST /containers/writer/pause')
    pauses.push(await snapshot(a, 'f3', 1, null, 'awaited'))
    await subject.ask('POST /containers/writer/unpause')
    const writers = await a.writers(signal)
    const { Id } = (await subject.ask('GET /containers/writer/json')) as { Id: string }
    await subject.pools.kill([Id], signal)
    await until(async () => (await a.writers(signal)).length === 0)
    for (const name of ['writer', 'reader']) await subject.ask(`DELETE /containers/${name}?force=true`)
    return [writers, pauses.map(Boolean)]
  },

  async 'a pool grows as far as its disk allows, and snapshots share their room'(subject) {
    const [a] = pairOf(subject)
    const spaces: unknown[] = []
    const allocate = async (name: string, mib: number): Promise<void> => {
      const path = `${a.path}/live/${name}`
      fs.writeFileSync(path, '')
      const failure = await promisify(execFile)('/usr/bin/fallocate', [
        '--length',
        `${mib * MIB}`,
        path,
      ]).then(
        () => null,
        ({ stderr }) => /No space left on device/.test(stderr),
      )
      if (failure !== null) return void spaces.push(failure)
      await snapshot(a, name)
      const { sizeBytes, usedBytes, pressure } = await a.maintain(signal)
      spaces.push([Number(sizeBytes) > 2 ** 30, Math.floor(usedBytes / MIB / 100), pressure])
    }
    await allocate('first', 500)
    await allocate('second', 1200)
    await allocate('third', 2000)
    return spaces
  },

  async 'a pool comes back from the trash, and its deletion frees the room'({ pools, folder }) {
    const { path } = pools.get('b')
    await pools.moveToTrash('b', 'old', signal)
    const trashed = [await pools.list(signal), fs.readdirSync(`${folder}/.pools/.trash-old/btrfs`)]
    await pools.takeFromTrash('old', 'b', signal)
    const recovered = [describe(`${path}/live/`), await pools.faultOf('b', signal)]
    for (const name of ['a', 'b']) await pools.delete(name, signal)
    await until(async () => (await pools.support(signal)).freeBytes > 3 * 2 ** 30)
    return [trashed, recovered, fs.readdirSync(`${folder}/.pools`)]
  },
}
