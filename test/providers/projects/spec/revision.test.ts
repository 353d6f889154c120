import t from 'tap'
import { lintProject } from '../../../../providers/compose/lint.ts'
import { loadProject } from '../../../../providers/compose/project.ts'
import { analyse } from '../../../../providers/projects/spec/analyse.ts'
import { collect } from '../../../../providers/projects/spec/collecting/collect.ts'
import { safety } from '../../../safety.ts'
import { bundleOf, diskOf, read, type Tree, web, write } from './sources.ts'

const from = async (tree: Tree, path = '.', files: readonly string[] = []) =>
  collect(path, { disk: await diskOf('infra', tree), env: {}, files })
const MOUNT = 'volumes: { site: }\nx-constellation: { files: { site: website } }'

t.test('a revision gives the bundle that its checkout gives', async (t) => {
  const files = {
    'shop/compose.yaml': web(
      ['env_file: ../common.env', 'volumes: [./html:/srv:ro, ./data:/data]'],
      'include: [../db/compose.yaml]',
    ),
    'shop/compose.override.yaml': web(['command: run']),
    'shop/.env': Buffer.from('\ufeffA=1\r\n', 'utf16le'),
    'shop/html/a/b.txt': 'b',
    'shop/html/a.txt': 'a',
    'shop/html/a-b/run.sh': 'true',
    'shop/html/empty/': '',
    'shop/html.txt': 'not in the folder',
    'shop/data/.gitkeep': '',
    'db/compose.yaml': 'services: { db: { image: postgres } }',
    'common.env': 'B=2',
    'README.md': 'unused',
  }
  const checkout = await collect(`${write(t.testdir(), files)}/shop`, { env: {} })
  const collected = await from(files, 'shop')
  t.strictSame(collected.bundle, checkout.bundle)
  t.equal(collected.bundle.files.length, 9)
  t.match(collected, { name: 'shop', filledFolders: [] })
  t.equal((await from({ 'compose.yaml': web([]) })).name, 'infra', 'the top is called as the source')
  t.match((await from({ ...files, 'shop/data/db': 'x' }, 'shop')).filledFolders, [{ key: 'folder:data' }])
})

t.test('passwords have a way into a project whose env file is not in the repository', async (t) => {
  const { bundle } = await from({ 'compose.yaml': web(['env_file: .env']) })
  t.match((await analyse(bundle, 'shop')).refusals, [
    { message: /no file ".env"/, remedy: /required: false.*"environment".*stores them encrypted/ },
  ])
  const compose = web(['env_file: [{ path: .env, required: false }]', 'environment: [DB_PASSWORD]'])
  const disk = await diskOf('infra', { 'compose.yaml': compose })
  const advised = await collect('.', { disk, env: { DB_PASSWORD: 'made-up', OTHER: 'x' } })
  t.strictSame(advised.bundle.variables, { DB_PASSWORD: 'made-up' })
  t.strictSame((await analyse(advised.bundle, 'shop')).refusals, [])
})

t.test('links are followed within the revision', async (t) => {
  const { bundle } = await from({
    'compose.yaml': { link: 'stacks/latest/compose.yaml' },
    'stacks/latest': { link: '../stacks/2' },
    'stacks/2/compose.yaml': web(['volumes: [./html:/srv:ro]']),
    'html/index.html': { link: 'a.html' },
    'html/a.html': 'a',
  })
  t.same(
    bundle.files.map(({ path, base64 }) => `${path} ${atob(base64).length > 1 ? '' : atob(base64)}`),
    ['compose.yaml ', 'html/a.html a', 'html/index.html a'],
  )
  await t.rejects(from({ 'compose.yaml': { link: 'b' }, b: { link: 'compose.yaml' } }), /leads in a circle/)
})

t.test('nothing outside the revision is read', async (t) => {
  const outside = write(t.testdir(), { 'compose.yaml': web([]), '.env': 'A=1' })
  const [env, yaml] = [`${outside}/.env`, `${outside}/compose.yaml`]
  const up = (path: string) => `../../../../../..${path}`
  for (const [line, compose] of [
    [4, web([`env_file: ${env}`])],
    [4, web([`env_file: [{ path: ${up(env)}, required: false }]`])],
    [4, web(['env_file: [{ path: ../infra/a.env, required: false }]'])],
    [4, web([`label_file: ${up(env)}`])],
    [4, web([`extends: { file: ${yaml}, service: web }`])],
    [4, web([], `include: [${up(yaml)}]`)],
    [4, web([], `include: [{ path: other.yaml, env_file: ${env} }]`)],
    [0, web([], `include: [{ path: other.yaml, project_directory: ${outside} }]`)],
    [4, web([`volumes: ["${up(outside)}:/srv:ro"]`])],
    [5, web(['secrets: [a]'], `secrets: { a: { file: ${env} } }`)],
    [5, web(['configs: [a]'], `configs: { a: { file: ${up(env)} } }`)],
  ] as const)
    await t.rejects(
      from({ 'compose.yaml': compose, 'other.yaml': 'services: { b: { image: b } }', 'a.env': '' }),
      { message: new RegExp(`^compose.yaml${line ? `:${line}` : ''}: it names a file outside the source`) },
      safety(compose.split('\n').at(3) ?? ''),
    )
  const tree = { 'compose.yaml': web([]) }
  await t.rejects(from(tree, outside), /there is no/, safety('as the path'))
  await t.rejects(from(tree, '.', [yaml]), /there is no Compose file/, safety('with -f'))
  await t.rejects(from({ '.env': `COMPOSE_FILE=${yaml}` }), /no Compose file/, safety('by COMPOSE_FILE'))
})

t.test('a volume that stands for a source is no data', async (t) => {
  const { shape, refusals } = await read(bundleOf(web(['volumes: [site:/srv]'], MOUNT)))
  t.same(refusals, [])
  t.match(shape, { sources: { site: 'website' }, data: [], services: [{ stopsFirst: null }] })
  t.notOk('sources' in (await read(bundleOf(web([], MOUNT)))).shape, 'one that nothing mounts is left out')
  for (const [compose, refusal] of [
    [web([], MOUNT.replace('{ site: web', '{ sites: web')), /:5: the volume "sites" is not.*mean "site"/],
    [web([], MOUNT.replace('website', '../etc')), /:5: "..\/etc" is no name of a source/],
    [web([], MOUNT.replace('{ site: website }', '[site]')), /:5: x-constellation.files is no mapping/],
    [web(['volumes: [site:/srv, /tmp:/srv/tmp]'], MOUNT), /:4: .* is mounted within the source/],
    [
      web(['volumes: [{ type: volume, source: site, target: /srv, volume: { subpath: current } }]'], MOUNT),
      /:4: .* would stay on its old revision/,
    ],
  ] as const)
    t.match((await read(bundleOf(compose))).refusals, [refusal])
})

t.test('a bind through `current` is warned of', async (t) => {
  const compose = web([
    'volumes:',
    '  - /srv/site/current:/a:ro',
    '  - { type: bind, source: /srv/site/current/nginx.conf, target: /b }',
    '  - /srv/site:/current',
    '  - /srv/currents:/d',
  ])
  const warned = [/^compose.yaml:5.*stays on the old release/, /^compose.yaml:6.*bind the folder that holds/]
  t.match((await read(bundleOf(compose))).notes, warned)
  const project = await loadProject(['compose.yaml'], {
    env: {},
    read: async (path) => (path === 'compose.yaml' ? compose : null),
  })
  const { findings } = lintProject(project, {
    ...{ node: 'n1', address: '192.0.2.1', exposeByDefault: false, routableNetworks: new Set<string>() },
    ...{ mayRestart: true, mayRunOnce: true, traefik: null },
  })
  t.match(
    findings.filter(({ severity }) => severity === 'warning').map(({ where, message }) => where + message),
    warned,
  )
})
