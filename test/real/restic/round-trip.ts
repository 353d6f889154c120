import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import t from 'tap'
import { until } from '../../until.ts'
import { signal } from '../pools/site.ts'
import { accessTo, orderOf, ResticSite } from './site.ts'

const FILL = `mkdir -p tree/sub tree/cache empty other; cd tree
echo one >sub/file; ln sub/file hard; ln sub/file ../other/hard; ln -s /nowhere link; mkfifo fifo; mknod null c 1 3
head -c 3000000 /dev/urandom >program; chown -h 70:71 . program link; chmod 6750 program; chmod 2710 .
echo setting >../single; chown 5:6 ../single ../empty; chmod 640 ../single
python3 -c "
import os, struct
for path in ['.', 'program', '../single']:
  for name in ['user.a', 'trusted.b']: os.setxattr(path, name, b'value')
os.setxattr('program', 'security.capability', struct.pack('<5I', 0x2000001, 1024, 0, 0, 0))
entries = [(1, 7, -1), (2, 5, 99), (4, 5, -1), (16, 5, -1), (32, 0, -1)]
for kind in ['access', 'default']:
  os.setxattr('sub', 'system.posix_acl_' + kind, struct.pack('<I', 2) + b''.join(struct.pack('<HHi', *e) for e in entries))"`
const DESCRIBE = `find "$1" ! -name cache | sort | python3 -c "
import hashlib, os, sys
for path in sys.stdin.read().splitlines():
  s = os.lstat(path)
  content = os.readlink(path) if os.path.islink(path) else os.path.isfile(path) and hashlib.sha256(open(path, 'rb').read()).hexdigest()
  attributes = [(name, os.getxattr(path, name)) for name in sorted(os.listxattr(path, follow_symlinks=False))]
  print(path[len(sys.argv[1]):], s.st_mode, s.st_uid, s.st_gid, s.st_rdev, s.st_mtime_ns, content, attributes)" "$1"`
/** Writes each line of its input into the files through mappings. */
const MAPPED_WRITER = `import mmap, os, sys
maps = [mmap.mmap(os.open(path, os.O_RDWR), 3) for path in sys.argv[1:]]
for line in sys.stdin.buffer:
  for map in maps: map[:] = line[:3]
  print(flush=True)`

t.setTimeout(300_000)
const site = new ResticSite()
t.teardown(() => site.close())
const restic = await site.start()
const repository = restic.open(accessTo('n2'))

await t.test('files come back from a peer as they were', { timeout: 150_000 }, async (t) => {
  await site.sh(FILL)
  t.same(await repository.probe(signal), { state: 'missing', hostKey: null })
  await repository.create(signal)
  const [tree, single, empty] = ['volumes/a [b]*, c', 'paths/etc/single', 'folders/empty']
  const parts = [
    site.part('tree', tree),
    site.part('single', single),
    site.part('empty', empty),
    site.part('other', 'volumes/a b, c'),
  ]
  const order = orderOf(parts, { excludes: ['cache'] })
  const { id } = await repository.save(order, signal)
  t.same(await repository.resticSnapshots(signal), [
    { id, atMs: order.atMs, host: 'shop', tags: ['complete'] },
  ])

  const volume = { place: { volume: 'new' }, path: tree }
  await t.rejects(repository.save(orderOf([volume]), signal), { message: /"new" does not exist/ })
  const { Mountpoint } = (await site.real.ask('POST /volumes/create', { Name: 'new' })) as {
    Mountpoint: string
  }

  const places = [volume, { ...site.part('new/single', single), isFile: true }, site.part('new/empty', empty)]
  await repository.restore(id, places, () => {}, signal)
  for (const [before, after] of Object.entries({
    tree: Mountpoint,
    single: 'new/single',
    empty: 'new/empty',
  }))
    t.equal(await site.sh(DESCRIBE, after), await site.sh(DESCRIBE, before), before)
  await t.resolves(site.sh('cd "$1"; test hard -ef sub/file; test ! -e cache', Mountpoint))

  t.match(await site.restic('n2/.backups/shop', 'check', '--read-data'), /no errors/)
  t.same(await site.containers('n1'), [])
})

await t.test('a second pass sees writes through a mapping', { timeout: 150_000 }, async (t) => {
  await site.addDisk('memory', 'size=1m')
  await site.addDisk('frozen', 'size=1m')
  await site.sh(
    'for file in watched unwatched memory/file frozen/file; do printf ... >$file; done; mount -o remount,ro frozen',
  )
  const writer = spawn('python3', ['-c', MAPPED_WRITER, 'watched', 'unwatched', 'memory/file'], {
    cwd: site.folder,
  })
  t.teardown(() => writer.kill())
  const write = (word: string): Promise<unknown> => {
    writer.stdin.write(`${word}\n`)
    return once(writer.stdout, 'data')
  }
  const parts = ['unwatched', 'watched', 'memory', 'frozen'].map((name) => site.part(name, name))
  await write('one')
  const finish = await restic.watchWrites(
    parts.slice(1).map(({ place }) => place),
    signal,
  )
  await write('two')
  const first = await repository.save(orderOf(parts, { isLive: true }), signal)
  await write('end')
  writer.stdin.end()
  await once(writer, 'exit')
  t.equal(await finish(signal), true)
  const { id } = await repository.save(orderOf(parts, { parent: first.id, isUrgent: true }), signal)
  t.equal(await text(repository.read(id, 'watched', signal)), 'end')
  await site.restic('n2/.backups/shop', 'restore', id, '--target=mapped')
  t.equal(await site.sh('cat mapped/backup/memory/file'), 'end')
  // This is "two", unless some other process has synced the disk meanwhile.
  t.comment(`the file that was not watched has "${await site.sh('cat mapped/backup/unwatched')}"`)
})

await t.test('any change calls for a second pass, and reading does not', { timeout: 150_000 }, async (t) => {
  const changes = [
    ...['rm sub/file', 'mv sub/file sub/other', 'mkdir sub/new', 'chmod 700 .', 'ln -sfn other link'],
    'touch -r sub/file ../times; echo new >sub/file; touch -r ../times sub/file',
  ]
  const commands = ['cat sub/file', ...changes]
  for (const index of commands.keys())
    await site.sh('mkdir -p "$1/sub"; echo old >"$1/sub/file"; ln -s sub "$1/link"', `quiet-${index}`)
  // A file counts as written for up to three seconds, because some file systems store coarse times.
  const agedMs = Date.now() + 3000
  await until(() => Date.now() > agedMs, { within: 10_000, why: 'the files are old' })
  for (const [index, command] of commands.entries()) {
    const finish = await restic.watchWrites([{ path: join(site.folder, `quiet-${index}`) }], signal)
    await site.sh(`cd quiet-${index}; ${command}`)
    t.equal(await finish(signal), changes.includes(command), command)
  }
  await site.addDisk('volatile', 'size=1m')
  await site.sh('touch volatile/file')
  const finish = await restic.watchWrites([{ path: join(site.folder, 'volatile') }], signal)
  t.equal(await finish(signal), true, 'the times on tmpfs prove nothing')
})

await t.test('a swap keeps the old contents, and can be repeated', { timeout: 150_000 }, async (t) => {
  await site.addDisk('a disk', 'size=1m')
  await site.sh('mkdir folder; ln -s "$PWD/folder" link; touch folder/old "a disk/old"')
  for (const name of ['link', 'a disk']) {
    const swap = await restic.planSwap(join(site.folder, name), 'x1', signal)
    t.equal(swap.path, join(site.folder, name))
    await site.sh('mkdir -m 750 "$1"; touch "$1/new"; chown 7 "$1"', swap.staged)
    await restic.completeSwap(swap, signal)
    await restic.completeSwap(swap, signal)
    t.equal(await site.sh('ls "$1/"; ls "$2"; stat -Lc %u:%a "$1"', name, swap.kept), 'new\nold\n7:750', name)
  }
})
