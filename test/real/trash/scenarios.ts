import { existsSync, statSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { DockerEngine } from '../../../providers/docker/engine/docker-engine.ts'
import { inventoryOf } from '../../../providers/projects/data/account/inventory.ts'
import { surveyHost } from '../../../providers/projects/data/host-survey.ts'
import { LocalData } from '../../../providers/projects/data/local-data.ts'
import { DataMarks } from '../../../providers/projects/data/mark-files.ts'
import { withPools } from '../../../providers/projects/data/standby/found-pools.ts'
import { Standbys } from '../../../providers/projects/data/standby/standbys.ts'
import { Storage } from '../../../providers/projects/data/storage.ts'
import { readTrash, type TrashEntry } from '../../../providers/projects/data/trash/entries.ts'
import { eraseEntry, eraseExpired } from '../../../providers/projects/data/trash/erasure.ts'
import { accountEntriesOf } from '../../../providers/projects/data/trash/listing.ts'
import { trashPlace } from '../../../providers/projects/data/trash/places.ts'
import { recoverEntry } from '../../../providers/projects/data/trash/recovery.ts'
import type { Project } from '../../../providers/projects/model/project.ts'
import { TRASH_KEPT_MS } from '../../../providers/projects/model/trash.ts'
import { memoryLog } from '../../discovery/health/fixtures.ts'
import { trashOf } from '../../providers/projects/data/on-engines/helpers.ts'
import { projectOf, shapeOf } from '../../providers/projects/data/records.ts'
import { safety } from '../../safety.ts'
import { PoolSite, sh, signal } from '../pools/site.ts'

t.setTimeout(480_000)
const site = new PoolSite()
t.teardown(() => site.close())
await site.start()

/** A node on the one engine. The test sets its records and its monotonic clock. */
function hostOf(node: string) {
  const dataDir = () => join(site.folder, node)
  const storage = new Storage(new DockerEngine({ address: { kind: 'unix', path: site.real.socket } }), node)
  const [records, clock] = [new Map<string, Project>(), { ms: 0 }]
  const store = {
    projects: { values: records },
    pools: { values: new Map() },
    backups: { values: new Map() },
  }
  const host = {
    ...{ node, dataDir, storage, marks: new DataMarks(storage, dataDir), log: memoryLog().log },
    records: store,
    trash: trashOf(node, site.real, { now: () => clock.ms }),
    pools: site.agent(node),
    stateDir: join(site.folder, 'state', node),
    now: () => ({ bootId: 'first', uptimeMs: performance.now(), wallMs: Date.now() }),
  }
  const standbys = new Standbys(host, {
    store,
    isAlive: () => false,
    statusOn: async () => null,
    onChange: () => {},
  })
  return {
    ...{ host, records, clock, standbys },
    data: new LocalData(host, () => standbys),
    entries: async (project: string) => (await readTrash(host, project, signal)).entries,
    recover: (entry: TrashEntry) => recoverEntry(host, standbys, entry, signal),
  }
}

const run = (script: string, ...args: string[]): Promise<string> => sh(site.folder, script, ...args)

t.test('volumes and folders are renamed, outlast a prune, and come back', { timeout: 200_000 }, async (t) => {
  const { host, records, clock, data, entries, recover } = hostOf('plain')
  const shape = await shapeOf({ web: ['db:/db', './files:/files'] })
  const deploy = async (word: string): Promise<Project> => {
    const first = projectOf('shop', shape)
    const places = await data.open(first, first.versions[0], signal)
    await run('for at in data/volumes/shop_db/_data plain/shop/files; do echo $1 >$at/word; done', word)
    return { ...first, current: 1, homes: [{ node: 'plain', places }] }
  }
  const remove = (project: Project) => data.remove({ ...project, wanted: 'removed-with-data' }, signal)
  const surveyed = async () => (await surveyHost(host, { name: 'shop', shape, folder: null }, signal)).places
  const words = () => run('cat data/volumes/shop_db/_data/word plain/shop/files/word')

  const project = await deploy('first')
  const { ino } = statSync(join(site.folder, 'data/volumes/shop_db/_data/word'))
  await remove(project)
  await site.real.ask('POST /volumes/prune')
  const first = await entries('shop')
  const volume = first.find(({ from }) => 'volume' in from) as TrashEntry
  t.equal(
    await run('cat $1/word $2/word', ...first.map(({ path }) => path)),
    'first\nfirst',
    safety('both stay'),
  )
  t.equal(
    statSync(join(volume.path, 'word')).ino,
    ino,
    'the volume was not copied, although it is on another mount',
  )
  t.same(await surveyed(), {}, safety('a deploy adopts nothing'))
  t.has(await surveyHost(host, { name: 'shop', shape, folder: null }, signal), { hasTrashed: true })
  t.same(await entries('blog'), [])
  for (const { bytes } of await accountEntriesOf(host, first, true, signal)) t.ok(bytes)

  for (const entry of first) t.has(await recover(entry), { place: entry.from, isAdoptable: true })
  t.same(await surveyed(), project.homes[0].places, 'a deploy continues with what was recovered')
  t.equal(await words(), 'first\nfirst')

  await remove(project)
  const older = await entries('shop')
  const second = await deploy('second')
  records.set('shop', second)
  for (const entry of older) {
    const { path, isAdoptable } = await recover(entry)
    t.same([await run('cat $1/word', path), isAdoptable], ['first', false])
  }
  t.equal(await words(), 'second\nsecond', safety('a recovery overwrites nothing'))
  const { places } = await inventoryOf(host, { name: 'shop', record: second }, [], signal)
  t.equal(places.filter(({ role }) => role === 'stale').length, 2, 'the account lists both')

  await site.run('user', 'sleep 60', ['shop_db:/db'], { Labels: { 'com.docker.compose.project': 'shop' } })
  const doomed = { place: { volume: 'shop_db' }, keys: ['volume:db'], wasLive: true }
  t.match(await trashPlace(host, 'shop', doomed, signal), /a container uses it/)
  t.same(
    [await words(), await entries('shop')],
    ['second\nsecond', []],
    safety('a volume in use gets its files back'),
  )
  await site.remove('user')

  await site.addDisk('disk', 'ext4', '64M')
  await run('mkdir -p disk/a/old; echo old >disk/a/old/word')
  const outside = (path: string) => ({
    place: { path: join(site.folder, path) },
    keys: ['path:/a'],
    wasLive: false,
  })
  t.match(await trashPlace(host, 'shop', outside('disk'), signal), /is mounted there/)
  t.equal(await trashPlace(host, 'shop', outside('disk/a/old'), signal), null)
  const [entry] = await entries('shop')
  t.equal(await run('cat disk/.constellation-trash-$1/data/word', entry.id), 'old', 'it stays on its disk')

  clock.ms = TRASH_KEPT_MS - 1
  t.same(await host.trash.ages.save(), [])
  clock.ms += 1
  await site.run('reader', 'sleep 60', [`${entry.path}:/old:ro`])
  await eraseExpired(host, await host.trash.ages.save(), signal)
  t.ok(existsSync(entry.path), 'what a container mounts stays')
  await site.remove('reader')
  await eraseExpired(host, await host.trash.ages.save(), signal)
  t.same(
    [await run('ls -A disk; ls -A plain/.trash/shop'), await host.trash.ages.save()],
    ['a\nlost+found', []],
  )
})

t.test('the copy that has verified a backup takes no room afterwards', { timeout: 100_000 }, async (t) => {
  const { host, data, entries } = hostOf('plain')
  const copy = projectOf('proof', { ...(await shapeOf({ web: ['db:/db'] })), isolation: 'verification' })
  const places = await data.open(copy, copy.versions[0], signal)
  await data.remove({ ...copy, homes: [{ node: 'plain', places }], wanted: 'removed-with-data' }, signal)
  t.same([await host.storage.has(places['volume:db'], signal), await entries('proof')], [false, []])
})

for (const disk of ['image', 'btrfs'])
  t.test(`snapshots and pools come back, on ${disk}`, { timeout: 200_000 }, async (t) => {
    if (disk === 'btrfs') await site.addDisk(disk, 'btrfs', '2G')
    const { host, records, standbys, entries, recover } = hostOf(disk)
    const shape = await shapeOf({ web: ['./files:/files'] })
    const epochs = [{ number: 1, base: null, last: null, isCreated: false }]
    const project = projectOf('shop', shape, {
      current: 1,
      homes: [{ node: disk, places: {} }],
      standby: { pool: 'shop.main.x', node: null, inheritedUntilMs: 0, epochs },
    })
    records.set('shop', project)
    const keeper = standbys.keeperOf(project)
    await keeper.stop()
    const { pool } = keeper
    await standbys.open({ project, version: 1, items: shape.data, isUnderLease: false, signal })
    const write = (word: string) => sh(pool.files.path, 'echo $1 >live/folders/files/word', word)
    const read = (subvolume: string) => run('cat $1/folders/files/word', subvolume)
    await write('unsent')
    const unsent = await pool.alone(signal, () => pool.preserve(project, 'unsent', 1, signal))
    await write('live')
    await pool.alone(signal, () => pool.preserve(project, 'deploy', 1, signal))
    const deleteUnsent = async (): Promise<TrashEntry> => {
      await standbys.deleteSnapshot('shop', unsent, signal)
      return (await entries('shop'))[0]
    }

    const snapshot = await deleteUnsent()
    t.same(
      [pool.unsent, await read(snapshot.path)],
      [[], 'unsent'],
      safety('unsent writes stay in the trash'),
    )
    await recover(snapshot)
    t.same([pool.unsent, await entries('shop')], [[unsent], []])

    await deleteUnsent()
    await standbys.remove(project, signal)
    records.clear()
    const found = async () => (await withPools({ places: {}, unused: [] }, host, 'shop', signal)).pools
    t.equal(await found(), undefined, safety('a deploy adopts no pool from the trash'))
    const [entry, ...more] = await entries('shop')
    t.match([entry, ...more], [{ from: { pool: 'shop.main.x' }, wasLive: true }])
    t.ok((await accountEntriesOf(host, [entry], true, signal))[0].bytes)
    const { path } = await recover(entry)
    t.same([await read(`${path}/live`), await read(`${path}/snapshots/${unsent}`)], ['live', 'unsent'])
    t.match(await found(), [{ pool: 'shop.main.xr', epoch: 1, base: null }], 'a deploy continues with it')

    await standbys.dropRetired({ ...project, retiredPools: [{ pool: 'shop.main.x', epoch: 1 }] }, signal)
    t.ok(await found(), 'the record that has given the pool up leaves it alone')
    await standbys.remove(project, signal)
    for (const { id } of await entries('shop')) await eraseEntry(host, 'shop', id, signal)
    t.equal(await run('ls -A $1/.pools', disk), '', 'emptying the trash frees the room')
  })
