/* All hosts are lost, and only the disk with the backups is left. */

import { randomBytes } from 'node:crypto'
import t from 'tap'
import { safety } from '../../../safety.ts'
import { until } from '../../../until.ts'
import { foundCluster, Server } from '../../cluster.ts'
import type { Finished } from '../../kernel/host.ts'
import { onTerminal } from '../../operator.ts'
import { app } from '../../project.ts'
import { simulate } from '../../simulate.ts'
import { visit } from '../../visitor.ts'
import { DISK, Ledger, ledgerFile, newCluster, plugDisk, withLedger } from './ledger.ts'
import { PASSWORD, pathsBelow } from './stored.ts'

const ROUTES = '/api/v1/snapshot/backups'
const SETTINGS = `x-constellation:
  deploy:
    domains: [ledger.test]
    standby: true
    timezone: Europe/Berlin
    backup: { to: "n2:${DISK}", at: "03:00", verify_every: never }
`

t.test('on a new cluster, an exported folder gives the same settings and the old data', async (t) => {
  await simulate(async (world) => {
    const found = async (): Promise<[Ledger, Server, Server]> => {
      const servers = await foundCluster(world, { hosts: 2, projects: true, flags: ['--traefik'] })
      return [new Ledger(servers), ...(servers as [Server, Server])]
    }
    const isProtected = (ledger: Ledger) =>
      ledger.until(
        ({ standby, backups }) =>
          standby?.holder === 'n1' && standby.ageMs !== null && backups?.tasks[0]?.lastOk,
      )
    const file = {
      services: { db: app(1, { expose: [80], volumes: ['db:/volume'] }) },
      volumes: { db: {} },
    }
    const [lost, ...old] = await found()
    const disk = plugDisk(old[1])
    lost.write(file, { 'compose.override.yaml': SETTINGS })
    const [, password = ''] = /^Password: (\S+)/m.exec(await old[0].must('deploy /srv/ledger')) ?? []
    await isProtected(lost)
    await lost.store('db', '/volume/note', 'saved')
    await lost.must('backup', '--keep 14d')
    await lost.must('backup')
    const exported = await old[0].must('projects export ledger')
    for (const { host } of old) host.powerOff()

    const [ledger, n1, n2] = await found()
    plugDisk(n2, disk)
    ledger.write(file, { 'compose.override.yaml': exported })
    t.match(
      await n1.run('deploy /srv/ledger --yes'),
      { code: 1, err: /projects restore ledger --from n2/ },
      'a script is refused',
    )
    const [code, screen] = await onTerminal(n1, 'deploy /srv/ledger', [password, 'y'])
    t.equal(code, 0, screen)
    await isProtected(ledger)
    t.equal(await ledger.load('db', '/volume/note'), 'saved', safety('the data are restored'))
    await until(async () => (await visit(n1, 'ledger.test/')) === '200 1', { why: 'the domain answers' })
    t.equal(await n1.must('projects export ledger'), exported, 'the settings are the same')

    await ledger.undisturbedBy(() => ledger.must('restore', '--as copy --on n2'))
    t.equal(await new Ledger([n1, n2], 'copy').load('db', '/volume/note'), 'saved')
    t.notMatch((await n1.ask('/api/v1/traefik')).text, 'copy', safety('a copy takes no route'))
  })
})

t.test('two commands bring back a cluster, and an empty one displaces no backup', async (t) => {
  await withLedger(1, async (lost, [n1], world) => {
    const large = randomBytes(150_000).toString('hex')
    const ask = (server: Server, token: string, line: string, body?: object) => {
      const [method, path = ''] = line.split(' ')
      return server.ask(path, { method, headers: { 'x-consul-token': token }, body: JSON.stringify(body) })
    }
    const enableAccess = async (server: Server): Promise<string> =>
      JSON.parse(await server.must('access enable --json')).secret
    const disk = plugDisk(n1)
    n1.host.writeFile('/root/site/large', large)
    await n1.must('files push site /root/site')
    await n1.must('kv put greeting hello')
    await lost.open(n1)
    const file = ledgerFile({ volumes: ['db:/volume', 'uploads:/site'] })
    t.match(
      await lost.deploy({ ...file, 'x-constellation': { files: { uploads: 'site' } } }),
      /Backup: .*projects backup ledger --to/,
    )
    t.match((await n1.run('doctor')).out, /^hint +projects +"ledger"/m)
    t.notMatch((await n1.run('status')).out, 'backup')
    const token = await enableAccess(n1)
    await lost.protect(DISK)
    await n1.must(`snapshot backup --to ${DISK}`)
    const key = n1.host.readFile('/etc/constellation/cluster.key').trim()
    const paths = [DISK, '/var/lib/constellation'].flatMap((folder) => pathsBelow(n1.host, folder))
    const leaks = paths.filter((path) => n1.host.files.find(path, 'lstat', false).content.includes(key))
    t.strictSame(leaks, [], safety('no copy of the key is left'))

    const created = await ask(n1, token, 'PUT /v1/acl/token', { Policies: [{ Name: 'builtin/projects' }] })
    const { SecretID } = JSON.parse(created.text)
    t.equal((await ask(n1, SecretID, 'GET /api/v1/projects/ledger/backups/policy')).status, 200)
    for (const line of [`GET ${ROUTES}`, `PUT ${ROUTES}/policy`, `POST ${ROUTES}/restore`])
      t.equal((await ask(n1, SecretID, line, line.startsWith('GET') ? undefined : {})).status, 403, line)
    await n1.must('kv put greeting changed')
    const [{ id }] = JSON.parse(await n1.must('snapshot backups --json')).backups
    t.match(await n1.must(`snapshot restore --backup ${id}`), /\naccess +kept/)
    t.match(await n1.must('kv get greeting'), /^hello/)
    n1.host.powerOff()

    const ledger = await newCluster(world)
    const { server } = ledger
    plugDisk(server, disk)
    const voter = new Server(world, 'voter')
    await voter.must(['join', String(/cstjoin\S+/.exec(await server.must('invite')))])
    const ownToken = await enableAccess(server)
    const target = `${DISK} --password-file -`
    const run = (words: string, input = PASSWORD): Promise<Finished> =>
      server.run(`snapshot ${words}`, { input })
    const listed = async () => JSON.parse((await run(`backups --json --from ${target}`)).out).backups
    const before = await listed()
    t.match(await run(`backup --to ${target} --keep 1d`), { code: 1, err: /another cluster/ })
    t.strictSame(await listed(), before, safety('the backups stay'))
    t.match((await server.run('status')).out, 'the backup of the cluster has failed')
    t.match(await run('restore'), { code: 64 })
    t.match(await voter.run(`snapshot restore --from ${target}`, { input: PASSWORD }), {
      code: 1,
      err: /voter runs no projects/,
    })
    t.match(await run(`restore --from ${target}`, 'wrong'), { code: 1, err: /password does not open/ })
    t.match(await run(`restore --from ${target} --backup 0`), { code: 1, err: /has the id "0"/ })

    t.match(
      await run(`restore --from ${target}`),
      { code: 0, out: /\naccess +restored.*\nsources +restored +1 source, with the pushed files\n/s },
      'the tokens and the pushed files come back',
    )
    t.match(await server.must('projects restore --all --yes'), 'Restoring ledger')
    t.equal(await ledger.word(), 'saved', safety('the data are restored'))
    t.ok((await ledger.load('db', '/site/current/large')) === large)
    t.equal((await ask(server, ownToken, 'GET /v1/kv/greeting')).text, 'ACL not found')
    t.equal((await ask(server, token, 'GET /v1/kv/greeting?raw')).text, 'hello')
    t.match(await run('backup'), { code: 0 }, 'the new cluster continues the backups')
    await ledger.must('backup')
  })
})

t.test('hosts with the old names get a project back with its standby', async (t) => {
  await withLedger(2, async (lost, old, world) => {
    const target = `n1:${DISK}`
    await lost.open(old[1], { flags: '--standby' })
    const disk = plugDisk(old[0])
    await lost.protect(target)
    await old[0].must(`snapshot backup --to ${target}`)
    for (const { host } of old) host.powerOff()

    const ledger = new Ledger(await foundCluster(world, { hosts: 2, projects: true }))
    plugDisk(ledger.server, disk)
    await ledger.server.must(`snapshot restore --from ${target} --password-file -`, { input: PASSWORD })
    await ledger.server.must('projects restore --all --yes')
    t.equal(await ledger.word(), 'saved', safety('the data are restored'))
    await ledger.copied()
    await ledger.undisturbedBy(() => ledger.must('backup'))
  })
})
