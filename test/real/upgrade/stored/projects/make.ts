/**
 * Lets two agents of a commit store each kind of record, mark, backup and pool, and writes that to test/fixtures/COMMIT-projects.json.
 * It needs root, Docker, Compose, a registry, btrfs, rsync and restic.
 */
import { execFileSync, spawn } from 'node:child_process'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { hostname, tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import t, { type Test } from 'tap'
import { until } from '../../../../until.ts'
import { enterOwnNamespace, isInOwnNamespace } from '../../../docker/own-namespace.ts'
import { commitArgument, PROJECTS_COMMITS, type StoredProjects, writeFixture } from './fixture.ts'
import { NODES, OldSite, PATIENCE } from './site.ts'
import { KEYS } from './store.ts'
import { deployOf, SLEEPER, storeAddressed, storeDeclared, storeProjects } from './story.ts'

const TIMEOUT_MS = 600_000
const WATCH_MS = 20
const IMAGE = '127.0.0.1:5000/app:1'

const commit = commitArgument()
const hasDeployKey = commit !== PROJECTS_COMMITS['0.7.0']
t.setTimeout(2 * TIMEOUT_MS)
if (!isInOwnNamespace()) process.exit(await enterOwnNamespace())

t.test(`${commit} stores all about projects`, { timeout: TIMEOUT_MS }, async (t) => {
  const site = await OldSite.start(t, commit)
  const dataDirOf = (node: string): string => join(site.engines[node].folder, 'projects')
  // Some marks and records exist only during a move.
  const marks: Record<string, unknown> = {}
  const passing: Record<string, unknown> = {}
  const timers = [
    setInterval(() => {
      for (const node of NODES) addMarks(marks, node, dataDirOf(node))
    }, WATCH_MS),
    setInterval(() => site.records().then((all) => Object.assign(passing, all), String), 10 * WATCH_MS),
  ]
  t.teardown(() => timers.forEach(clearInterval))
  await Promise.all([
    storeProjects(site),
    storeSplit(t, site),
    ...(hasDeployKey ? [storeDeclared(site), storeAddressed(site)] : []),
  ])
  const moves = Object.entries(passing).filter(([key]) => key.startsWith(KEYS.moves))
  const restic = (...args: string[]): string =>
    execFileSync('restic', ['--no-cache', '--repo', `${dataDirOf('n2')}/.backups/restored`, ...args], {
      env: { PATH: process.env.PATH, RESTIC_PASSWORD_FILE: join(site.cluster.folder, 'password') },
      encoding: 'utf8',
    })
  const records = { ...Object.fromEntries(moves), ...(await site.records()) }
  const inPool = (project: string, path: string): string =>
    join(dataDirOf('n1'), '.pools', records[KEYS.projects + project].standby.pool, 'btrfs', path)
  const readJson = (path: string) => JSON.parse(readFileSync(path, 'utf8'))
  const fixture: StoredProjects = {
    records,
    marks,
    backup: {
      snapshots: JSON.parse(restic('snapshots', '--json')).map(({ short_id: id, time, tags }) => ({
        id,
        time,
        tags,
      })),
      manifest: JSON.parse(restic('dump', 'latest', '/backup/version/manifest.json')),
    },
    pool: {
      snapshots: readdirSync(inPool('pooled', 'snapshots')),
      index: readJson(inPool('pooled', 'live/items.json')),
    },
    ...(hasDeployKey && { givenNames: readJson(inPool('declared', 'live/names.json')) }),
  }
  let text = JSON.stringify(fixture).replaceAll(site.cluster.folder, '/home/ann')
  for (const node of NODES) text = text.replaceAll(site.engines[node].folder, `/srv/${node}`)
  const traces = [`${tmpdir()}/`, hostname()].filter((each) => text.includes(each))
  if (t.strictSame(traces, [], 'nothing names this machine'))
    writeFixture(`${commit}-projects`, JSON.parse(text), 2)
})

/** A split project with a secret, a scheduled job that has run, an image from a registry, a disk of its own, and a removed group. */
async function storeSplit(t: Test, site: OldSite): Promise<void> {
  const folder = join(site.cluster.folder, 'registry')
  const config = {
    version: '0.1',
    storage: { filesystem: { rootdirectory: folder } },
    http: { addr: '127.0.0.1:5000' },
  }
  const registry = spawn('docker-registry', ['serve', site.file('registry.yml', JSON.stringify(config))], {
    stdio: 'ignore',
  })
  t.teardown(() => registry.kill('SIGKILL'))
  await site.docker('n1', 'tag', SLEEPER.image, IMAGE)
  await until(() => site.docker('n1', 'push', IMAGE), PATIENCE)
  const disk = dirname(site.file('disk/unmounted', ''))
  execFileSync('mount', ['-t', 'tmpfs', 'disk', disk])
  t.teardown(() => execFileSync('umount', ['--lazy', disk]))
  site.file('disk/photo', 'a photo')
  await site.run(`secrets set password --file ${site.file('secret', 'sesame')}`)
  const services = {
    app: { ...SLEEPER, image: IMAGE, secrets: ['password'] },
    db: { ...SLEEPER, volumes: ['db:/db', `${disk}:/photos`] },
    tidy: { ...SLEEPER, command: ['sh', '-c', 'echo done'] },
  }
  const more = {
    volumes: { db: {}, queue: {} },
    secrets: { password: { external: true } },
    'x-constellation': { services: { tidy: { schedule: '* * * * *' } } },
  }
  const queue = { ...SLEEPER, volumes: ['queue:/queue'] }
  await site.run(`${deployOf(site, 'split', { ...services, queue }, more)} --on db=n1 --on queue=n2`)
  await site.run(deployOf(site, 'split', services, more))
  await site.run('projects outdated split --check')
  const hasRun = async () =>
    (await site.records())[`${KEYS.runs}split/tidy`]?.entries.some(({ result }) => result === 'succeeded')
  await until(hasRun, { ...PATIENCE, why: () => site.run('projects jobs split') })
}

function addMarks(marks: Record<string, unknown>, node: string, dataDir: string): void {
  const folder = join(dataDir, '.marks')
  for (const path of existsSync(folder) ? readdirSync(folder, { recursive: true, encoding: 'utf8' }) : []) {
    try {
      marks[`${node}/${path}`] = JSON.parse(readFileSync(join(folder, path), 'utf8'))
    } catch {
      // It is a folder, or it is being written or deleted.
    }
  }
}
