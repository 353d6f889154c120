/* What a host does about damaged packs on its disk, SFTP and S3. `TEST_RESTIC` names another restic to try. */

import { hash } from 'node:crypto'
import { userInfo } from 'node:os'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import t, { type Test } from 'tap'
import type { RepositoryAccess } from '../../../providers/restic/repository.ts'
import { safety } from '../../safety.ts'
import { serveGitOverSsh } from '../files/git-server.ts'
import { S3Server, s3Unavailable } from '../files/s3-server.ts'
import { signal } from '../pools/site.ts'
import { accessTo, orderOf, ResticSite } from './site.ts'

const SLOW = { timeout: 240_000 }
/** The watchdog gives a silent target 22 s. */
const PAUSE_MS = 30_000

t.setTimeout(900_000)
const site = new ResticSite()
t.teardown(() => site.close())
const restic = await site.start()
await site.sh('mkdir source; head -c 3M /dev/urandom >source/file')
const sum = (await site.sh('sha256sum source/file')).slice(0, 64)
const SPOIL = 'chmod u+w "$1"; dd if=/dev/zero of="$1" bs=1000 seek=5 count=10 conv=notrunc'
const largestIn = (folder: string): Promise<string> => site.sh('ls -S "$1"/shop/data/*/* | head -n 1', folder)

/** @param spoil damages the pack that has the file */
async function isRepaired(t: Test, access: RepositoryAccess, spoil: () => Promise<unknown>) {
  const repository = restic.open(access)
  const save = () => repository.save(orderOf([site.part('source')]), signal)
  const read = (id: string) => buffer(repository.read(id, 'folders/data/file', signal))
  await repository.create(signal)
  await save()
  await spoil()
  t.equal(await repository.repair(signal), 1)
  const { id, addedBytes } = await save()
  t.ok(addedBytes > 100_000, 'the file is uploaded again')
  t.equal(hash('sha256', await read(id)), sum, safety('the next backup is whole'))
}

await t.test('a reader that pauses for longer than a target may is waited for', SLOW, async (t) => {
  await site.sh('mkdir paused')
  const repository = restic.open(accessTo(join(site.folder, 'paused')))
  await repository.create(signal)
  const { id } = await repository.save(orderOf([site.part('source')]), signal)
  const blocks: Buffer[] = []
  for await (const block of repository.read(id, 'folders/data/file', signal))
    if (blocks.push(block) === 1) await sleep(PAUSE_MS)
  t.equal(hash('sha256', Buffer.concat(blocks)), sum)
})

await t.test('a missing pack of a repository on this host is named as damage', SLOW, async (t) => {
  await site.sh('mkdir disk')
  const repository = restic.open(accessTo(join(site.folder, 'disk')))
  await repository.create(signal)
  const { id } = await repository.save(orderOf([site.part('source')]), signal)
  const read = () => buffer(repository.read(id, 'folders/data/file', signal))
  t.equal(hash('sha256', await read()), sum)
  await site.sh('rm "$1"', await largestIn('disk'))
  await t.rejects(read(), { code: 'RESTIC_INCOMPLETE' })
})

await t.test('a damaged pack over SFTP', SLOW, async (t) => {
  const sshd = await serveGitOverSsh(site.folder, join(site.folder, 'keys'))
  t.teardown(() => sshd.stop())
  const address = `sftp://${userInfo().username}@127.0.0.1:${sshd.port}/${join(site.folder, 'nas')}`
  const access = accessTo(address, { credential: sshd.privateKey, hostKey: sshd.hostKey })
  await isRepaired(t, access, async () => site.sh(SPOIL, await largestIn('nas')))
})

await t.test('a damaged pack in a bucket', { ...SLOW, skip: s3Unavailable() }, async (t) => {
  const server = await S3Server.start(['bucket'])
  t.teardown(() => server.stop())
  const credential = `${server.accessKey}:${server.secretKey}`
  const curl = (...args: string[]): Promise<string> =>
    site.sh(
      'curl -fsS --aws-sigv4 aws:amz:us-east-1:s3 -H "x-amz-content-sha256: UNSIGNED-PAYLOAD" -u "$@"',
      credential,
      ...args,
    )
  await isRepaired(t, accessTo(`s3:${server.endpoint}/bucket/a`, { credential }), async () => {
    const listing = await curl(`${server.endpoint}/bucket`)
    const [, key] = /<Key>(a\/shop\/data\/[\w/]+)<\/Key>(?:(?!<Key>).)*<Size>\d{7}</s.exec(listing) ?? []
    await curl('-o', 'pack', `${server.endpoint}/bucket/${key}`)
    await site.sh(SPOIL, 'pack')
    await curl('-T', 'pack', `${server.endpoint}/bucket/${key}`)
  })
})
