import { type ChildProcess, spawn } from 'node:child_process'
import { userInfo } from 'node:os'
import { join } from 'node:path'
import { buffer, text } from 'node:stream/consumers'
import t, { type Test } from 'tap'
import type { ResticErrorCode } from '../../../providers/restic/errors.ts'
import type { RepositoryAccess } from '../../../providers/restic/repository.ts'
import { until } from '../../until.ts'
import { makeKey, serveGitOverSsh } from '../files/git-server.ts'
import { S3Server, s3Unavailable } from '../files/s3-server.ts'
import { signal } from '../pools/site.ts'
import { accessTo, orderOf, ResticSite } from './site.ts'

const DAY_MS = 86_400_000
const SLOW = { timeout: 240_000 }

t.setTimeout(1_200_000)
const site = new ResticSite()
t.teardown(() => site.close())
const restic = await site.start()
const sshd = await serveGitOverSsh(site.folder, join(site.folder, 'keys'))
t.teardown(() => sshd.stop())
await site.sh(
  'mkdir small large endless; printf hello >small/a.tar; head -c 30M /dev/urandom >large/file; truncate -s 500G endless/file',
)
const [small, large] = [[site.part('small')], [site.part('large')]]

function sftp(folder: string, server = sshd): RepositoryAccess {
  const address = `sftp://${userInfo().username}@127.0.0.1:${server.port}/${join(site.folder, folder)}`
  return accessTo(address, { credential: server.privateKey, hostKey: server.hostKey })
}

function probe(access: RepositoryAccess): Promise<unknown> {
  return restic.open(access).probe(signal)
}

async function fails(t: Test, call: Promise<unknown>, code: ResticErrorCode, message = /./): Promise<void> {
  const began = performance.now()
  const error = await call.catch((error) => error)
  const seconds = Math.round((performance.now() - began) / 1000)
  const seen = { code: error?.code, message: error?.message, isInTime: seconds < 40 }
  t.match(seen, { code, message, isInTime: true }, `after ${seconds} s: ${error?.message}`)
}

async function lifeCycle(t: Test, access: RepositoryAccess): Promise<void> {
  const repository = restic.open(access)
  await fails(t, repository.resticSnapshots(signal), 'RESTIC_MISSING')
  await repository.create(signal)
  t.equal(await repository.expire('complete', { daily: 1 }, signal), 0)
  await repository.save(orderOf([site.part('keys')], { atMs: Date.now() - 3 * DAY_MS }), signal)
  const { id } = await repository.save(orderOf(small, { tags: ['incomplete'] }), signal)
  t.same(await repository.find(id, ['*.tar'], signal), ['folders/data/a.tar'])
  t.equal(await text(repository.read(id, 'folders/data/a.tar', signal)), 'hello')
  await repository.setTags(id, ['complete', 'id=1'], signal)
  t.equal(await repository.expire('complete', { daily: 1 }, signal), 1)
  await repository.prune(signal)
  t.match(await repository.resticSnapshots(signal), [{ tags: ['complete', 'id=1'] }])
  await fails(t, probe({ ...access, password: 'other' }), 'RESTIC_WRONG_PASSWORD')
}

/** Starts a backup in another process, and waits until that holds its lock in `folder`. */
async function startDoomed(t: Test, access: RepositoryAccess, folder: string): Promise<ChildProcess> {
  const ORDER = JSON.stringify({ folder: site.folder, socket: site.real.socket, port: site.port, access })
  const agent = spawn(process.execPath, [join(import.meta.dirname, 'doomed-agent.ts')], {
    env: { ORDER },
    stdio: 'ignore',
  })
  t.teardown(() => agent.kill('SIGKILL'))
  const isLocked = async (): Promise<boolean> => /^\w+$/.test(await site.sh('ls "$1"/shop/locks', folder))
  await until(isLocked, { within: 60_000, why: 'the lock' })
  return agent
}

await t.test('a peer', SLOW, async (t) => {
  await lifeCycle(t, accessTo('n2'))
  await fails(t, probe(accessTo('n9')), 'RESTIC_AWAY', /n9 is not a member/)
  const usb = join(site.folder, 'usb')
  await fails(t, restic.open(accessTo(`n2:${usb}`)).create(signal), 'RESTIC_AWAY', /does not exist/)
  await site.sh('mkdir usb; echo "/dev/none $1 ext4 nofail" >fstab; mount --bind fstab /etc/fstab', usb)
  await fails(t, probe(accessTo(usb)), 'RESTIC_AWAY', /is not mounted/)
  await site.sh('umount /etc/fstab')
})

await t.test('what a snapshot lacks, or a disk cannot take, is a failure', SLOW, async (t) => {
  const repository = restic.open(accessTo('n2'))
  const { id } = await repository.save(orderOf(large), signal)
  t.equal((await buffer(repository.read(id, 'folders/data/file', signal))).length, 30 * 2 ** 20)
  for await (const _ of repository.read(id, 'folders/data/file', signal)) break
  await fails(t, text(repository.read(id, 'none', signal)), 'RESTIC_FAILED')
  await fails(t, repository.setTags('01234567', ['a'], signal), 'RESTIC_FAILED')
  await fails(t, repository.find('01234567', ['a'], signal), 'RESTIC_FAILED')
  await fails(
    t,
    repository.restore(id, [site.part('out', 'none')], () => {}, signal),
    'RESTIC_FAILED',
    /does not contain/,
  )
  await site.addDisk('tiny', 'size=1m')
  await fails(
    t,
    repository.restore(id, [site.part('tiny/out')], () => {}, signal),
    'RESTIC_FAILED',
    /is full/,
  )
})

await t.test('files may vanish only during a live pass', SLOW, async (t) => {
  await site.sh('mkdir busy')
  const script =
    'while :; do i=$((i+1)); mkdir $(seq -f $i-d%g 200); touch $(seq -f $i-f%g 200); rm -rf $((i-2))-*; done'
  const churn = spawn('sh', ['-c', script], { cwd: join(site.folder, 'busy'), stdio: 'ignore' })
  t.teardown(() => churn.kill())
  const repository = restic.open(accessTo('n2'))
  await t.resolves(repository.save(orderOf([site.part('busy')], { isLive: true }), signal))
  let tag = ''
  const failure = await until(
    () => {
      tag += 'x'
      return repository.save(orderOf([site.part('busy')], { tags: [tag] }), signal).then(() => null, String)
    },
    { within: 120_000, why: 'a file to vanish during a pass' },
  )
  t.match(failure, /cannot read/)
  t.notOk((await repository.resticSnapshots(signal)).some(({ tags }) => tags.includes(tag)))
})

await t.test('SFTP', SLOW, async (t) => {
  const access = sftp('new/a folder')
  t.same(await probe({ ...access, hostKey: null }), { state: 'missing', hostKey: sshd.hostKey })
  await lifeCycle(t, access)
  await site.sh('touch "new/a folder/shop/data/00/00ab-restic-temp-12"')
  await restic.open(access).prune(signal)
  t.equal(await site.sh('find new -name "*-temp-*"'), '', 'pruning removes partial uploads')
  const other = makeKey(join(site.folder, 'other-key'))
  await fails(t, probe({ ...access, hostKey: other.publicKey }), 'RESTIC_DENIED', /host key/)
  await fails(t, probe({ ...access, credential: other.privateKey }), 'RESTIC_DENIED', /authorized_keys/)
  await fails(t, probe({ ...access, credential: other.publicKey }), 'RESTIC_INVALID')
})

await t.test('S3', { ...SLOW, skip: s3Unavailable() }, async (t) => {
  const server = await S3Server.start(['bucket'])
  t.teardown(() => server.stop())
  const access = accessTo(`s3:${server.endpoint}/bucket/a/b`, {
    credential: `${server.accessKey}:${server.secretKey}\n`,
  })
  await lifeCycle(t, access)
  await fails(t, probe({ ...access, credential: `${server.accessKey}:wrong` }), 'RESTIC_DENIED')
  await server.stop()
  await fails(t, probe(access), 'RESTIC_AWAY')
})

await t.test('a full target works again when old backups have gone', SLOW, async (t) => {
  await site.sh('mkdir second; head -c 30M /dev/urandom >second/file')
  await site.addDisk('remote', 'size=48m')
  for (const access of [accessTo(await site.addDisk('local', 'size=56m')), sftp('remote')]) {
    const repository = restic.open(access)
    await repository.create(signal)
    const { id } = await repository.save(orderOf(large), signal)
    await fails(t, repository.save(orderOf([site.part('second')]), signal), 'RESTIC_FULL')
    await repository.forget([id], signal)
    await repository.prune(signal)
    await t.resolves(repository.save(orderOf([site.part('second')]), signal))
  }
})

await t.test('a target that hangs or goes away is given up', SLOW, async (t) => {
  const silent = await serveGitOverSsh(site.folder, join(site.folder, 'silent-keys'))
  silent.fault = { kind: 'stall', afterBytes: 4500 }
  const reading = fails(t, restic.open(sftp('new/a folder', silent)).resticSnapshots(signal), 'RESTIC_AWAY')
  const repository = restic.open(accessTo('n2'))
  await site.sh('mkdir huge; head -c 300M /dev/urandom >huge/file')
  const cut = (): void => {
    for (const socket of site.sockets) socket.destroy()
  }
  await fails(t, repository.save(orderOf([site.part('endless')], { onProgress: cut }), signal), 'RESTIC_AWAY')
  const [store] = await site.containers('n2')
  const { promise: isUnderWay, resolve: onProgress } = Promise.withResolvers<number>()
  const saving = repository.save(orderOf([site.part('huge')], { onProgress, isUrgent: true }), signal)
  await isUnderWay
  await site.real.ask(`POST /containers/${store}/pause`)
  await Promise.all([
    reading,
    fails(t, saving, 'RESTIC_AWAY'),
    fails(t, repository.resticSnapshots(signal), 'RESTIC_AWAY'),
  ])
  await site.real.ask(`POST /containers/${store}/unpause`)
  await silent.stop()
  await fails(t, probe(sftp('new', silent)), 'RESTIC_AWAY', /refused/)
  await repository.prune(signal)
  t.match(await site.restic('n2/.backups/shop', 'check', '--read-data'), /no errors/)
})

await t.test('a killed agent leaves neither a container nor a lock', SLOW, async (t) => {
  for (const [folder, access] of Object.entries({
    'n2/.backups': accessTo('n2'),
    'new/a folder': sftp('new/a folder'),
  })) {
    const agent = await startDoomed(t, access, folder)
    const [id] = await site.containers('n3')
    const shown = [
      await site.real.ask(`GET /containers/${id}/json`),
      await site.real.ask(`GET /containers/${id}/top`),
    ]
    t.notMatch(JSON.stringify(shown), /sesame|PRIVATE KEY|rest:http/)
    await fails(t, restic.open(access).prune(signal), 'RESTIC_LOCKED', /on "n3-.* since 2/)
    const began = performance.now()
    agent.kill('SIGKILL')
    await until(async () => (await site.containers('n3')).length === 0, {
      within: 10_000,
      why: 'the container to go',
    })
    t.equal(
      await site.sh('ls "$1"/shop/locks', folder),
      '',
      `after ${Math.round(performance.now() - began)} ms`,
    )
  }
})

await t.test(
  'the lock of a killed container is stale at once, but not that of a running one',
  SLOW,
  async (t) => {
    const access = sftp('new/a folder')
    const repository = restic.open(access)
    const { promise: isUnderWay, resolve: onProgress } = Promise.withResolvers<number>()
    const saving = repository.save(orderOf([site.part('endless')], { onProgress }), signal)
    await isUnderWay
    await fails(t, repository.prune(signal), 'RESTIC_LOCKED')
    const [id] = await site.containers('n1')
    await Promise.all([
      fails(t, saving, 'RESTIC_FAILED', /was killed/),
      site.real.ask(`POST /containers/${id}/kill`),
    ])
    t.not(await site.sh('ls "new/a folder/shop/locks"'), '')
    await t.resolves(site.agent('n1').open(access).prune(signal))
  },
)
