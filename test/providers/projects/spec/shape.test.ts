// biome-ignore-all lint/suspicious/noTemplateCurlyInString: the syntax of Compose looks like it
import t from 'tap'
import { isSystemPath } from '../../../../providers/projects/spec/mounts.ts'
import { safety } from '../../../safety.ts'
import { bundleOf, type Files, read, web } from './sources.ts'

async function accepted(yaml: string, files: Files = {}, variables = {}) {
  const { shape, refusals, notes } = await read(bundleOf(yaml, files, variables))
  if (refusals.length > 0) throw new Error(refusals.join('\n'))
  return { ...shape, notes, scopes: Object.fromEntries(shape.data.map(({ key, scope }) => [key, scope])) }
}

t.test('why a service stops first', async (t) => {
  const other = '  vpn: { image: x }\nvolumes: { vol: }\nnetworks: { n: }'
  const cases: readonly (readonly [string, string | null])[] = [
    ['ports: ["8080:80"]', 'it publishes port 8080'],
    ['ports: [{ target: 53, published: "53", protocol: udp }]', 'it publishes port 53/udp'],
    ['ports: ["49152-65535:49152-65535/udp"]', 'it publishes port 49152-65535/udp'],
    ['container_name: web', 'it has a container_name'],
    ['volumes: ["vol:/data"]', 'it keeps data in /data'],
    ['volumes: [/data]', 'it keeps data in /data'],
    ['volumes: ["/srv/x:/data:ro,rw"]', 'it keeps data in /data'],
    ['network_mode: host', 'it uses the network of the host'],
    ['networks: { n: { ipv4_address: 10.1.0.2 } }', 'it has a fixed address'],
    ['mac_address: 02:00:00:00:00:01', 'it has a fixed address'],
    ['devices: [/dev/ttyUSB0]', 'it uses a device of the host'],
    ['volumes: ["/dev/bus/usb:/dev/bus/usb"]', 'it uses a device of the host'],
    ['pid: service:vpn', 'it shares a namespace or the volumes of another container'],
    ['volumes_from: ["vpn:ro"]', 'it shares a namespace or the volumes of another container'],
    ['ports: ["80", "127.0.0.1::81", "8000-8010:82"]', null],
    ['volumes: ["vol:/data:ro,z", "/run/x.sock:/x.sock", { type: tmpfs, target: /t }]', null],
    ['volumes: [{ type: volume, source: vol, target: /d, read_only: true }]', null],
  ]
  for (const [line, reason] of cases)
    t.equal((await accepted(web([line], other))).services[0]?.stopsFirst, reason, line)
  const { services } = await accepted(web(['network_mode: service:vpn'], other))
  t.equal(services[1]?.stopsFirst, '"web" shares its namespace or its volumes')
})

t.test('a routed service is told how to update without a gap, if that can be done', async (t) => {
  const lines = ['labels: { traefik.enable: "true" }', 'ports: ["8080:3000"]', 'container_name: w']
  const { services, notes } = await accepted(web(lines))
  t.match(services, [{ isRouted: true, ports: ['8080/tcp'] }])
  t.match(notes, [
    /^compose.yaml:5: an update stops "web".*as in "3000"/,
    /^compose.yaml:6: .*container_name/,
  ])
  t.same((await accepted(web([...lines, 'volumes: [/data]']))).notes, [])
  t.match(await accepted(web(lines.slice(1))), { services: [{ isRouted: false }], notes: [] })
})

t.test('jobs, also when a later file writes depends_on in the other form', async (t) => {
  const rest =
    '  migrate: { image: x }\n  seed: { image: x }\n  db: { image: x, restart: "no" }\nx-constellation: { jobs: [seed] }'
  const yaml = web(['depends_on: { migrate: { condition: service_completed_successfully } }'], rest)
  const bundle = bundleOf(yaml, { 'more.yaml': 'services: { web: { depends_on: [db] } }' })
  const { shape } = await read({ ...bundle, composeFiles: ['compose.yaml', 'more.yaml'] })
  t.same(
    shape.services.filter(({ isJob }) => isJob).map(({ name }) => name),
    ['migrate', 'seed'],
  )
})

t.test('what is data', async (t) => {
  const volumes = [
    'db:/db',
    'old:/old',
    '/cache/',
    './up/:/up',
    '/srv//media/:/m:ro',
    '~/x:/x',
    './site:/s:ro',
    './a.conf:/a',
    '/etc/localtime:/l',
  ]
  const rest =
    '  b: { image: x, volumes: ["db:/db:ro"] }\nvolumes: { db: { name: mine }, old: { external: true }, unused: }'
  const { data, notes } = await accepted(
    web([`volumes: ${JSON.stringify(volumes)}`], rest),
    { 'site/i': '', 'a.conf': 'a' },
    { HOME: '/home/al' },
  )
  const local = { scope: 'local', services: ['web'] }
  t.same(
    data,
    [
      { key: 'anonymous:web:/cache', ...local },
      { key: 'folder:up', ...local },
      { key: 'path:/home/al/x', ...local },
      { key: 'path:/srv/media', ...local },
      {
        key: 'volume:db',
        ...local,
        services: ['web', 'b'],
        volume: { name: 'mine', isExternal: false, hasDriver: false },
      },
      { key: 'volume:old', ...local, volume: { name: 'old', isExternal: true, hasDriver: false } },
    ],
    safety('all that a container may keep counts as data'),
  )
  t.match(notes, [/"\.\/a\.conf:\/a" is a shipped file: writes to it are lost/])
})

t.test('system paths end where data may begin', async (t) => {
  for (const path of ['/', '/proc', '/run/dbus', '/dev/dri', '/lib/modules', '/var/log', '/srv/a/b.sock'])
    t.ok(isSystemPath(path), path)
  for (const path of [
    '/run/media/al/disk',
    '/library',
    '/devel',
    '/etc/pihole',
    '/var/log/app',
    '/var/lib/docker/volumes/a/_data',
  ])
    t.notOk(isSystemPath(path), path)
})

t.test('folders within each other', async (t) => {
  const keys = async (yaml: string, files = {}) => Object.keys((await accepted(yaml, files)).scopes)
  t.same(await keys(web(['volumes: ["./data/db:/db", "./data:/d", "./data2:/e"]'])), [
    'folder:data',
    'folder:data2',
  ])
  const backup = (source: string) =>
    web(['volumes: ["./data/db:/db"]'], `  backup: { image: x, volumes: ["${source}:/b:ro"] }`)
  t.same(await keys(backup('./data/db')), ['folder:data/db'])
  t.same(await keys(backup('./data')), ['folder:data'], 'a reader gets the data, not an empty shipped folder')
  const overlaid = web(['volumes: ["./app:/app:ro", "./app/cache:/app/cache"]'])
  t.same(await keys(overlaid, { 'app/cache/.keep': '' }), ['folder:app/cache'])
})

t.test('scopes', async (t) => {
  const volumes = ['nas:/n', 'cache:/c', 'ram:/r', '/mnt/nas/tv:/tv', '/mnt/nas2:/o', './tmp:/t', '/anon']
  const top =
    'volumes: { nas: { driver_opts: { type: nfs } }, cache: , ram: { driver_opts: { type: tmpfs } } }'
  const lines = [`volumes: ${JSON.stringify(volumes)}`]
  const ours =
    'x-constellation: { shared: [nas, /mnt/nas], disposable: [cache, ./tmp/, "web:/anon", "web:/of/image/"] }'
  const { scopes, notes } = await accepted(web(lines, `${top}\n${ours}`))
  t.same(scopes, {
    'anonymous:web:/anon': 'disposable',
    'anonymous:web:/of/image': 'disposable',
    'folder:tmp': 'disposable',
    'path:/mnt/nas/tv': 'shared',
    'path:/mnt/nas2': 'local',
    'volume:cache': 'disposable',
    'volume:nas': 'shared',
    'volume:ram': 'disposable',
  })
  t.same(notes, [])
  t.match((await accepted(web(lines, top))).notes, [/"nas" lies on a file server.*x-constellation.shared/])
  const own = await accepted(web(['volumes: [/anon]'], 'x-constellation: { disposable: ["web:/anon"] }'))
  t.equal(own.services[0]?.stopsFirst, null)
})

t.test('only the services of the chosen profiles count', async (t) => {
  const rest =
    '  debug:\n    profiles: [tools]\n    build: .\n    volumes:\n      - ${UNSET}:/d\nx-spare: ${ALSO}'
  const { services, notes } = await accepted(web([], rest))
  t.match(services, [{ name: 'web' }])
  t.match(notes, [/left out for their profiles: "debug"/])
  const chosen = await read(bundleOf(web([], rest), { '.env': 'COMPOSE_PROFILES=a,tools' }))
  t.match(chosen.refusals, [/:8: the variable UNSET/])
})

t.test('the secrets of the cluster are those that services use', async (t) => {
  const top =
    'secrets: { b: { external: true }, k: { external: true, name: a }, idle: { external: true }, f: { file: f } }'
  t.same((await accepted(web(['secrets: [b, { source: k }, f]'], top), { f: 'x' })).secrets, ['a', 'b'])
})

t.test('notes', async (t) => {
  const cases: readonly (readonly [string, RegExp])[] = [
    ['restart: always', /:4: the agent, not Docker/],
    ['ports: ["443:443"]', /whose Traefik has port 443/],
    ['ports: ["192.0.2.7::80"]', /only one host/],
    ['environment: [A, B=, C]', /"web" gets no value for A, C;/],
    ['volumes: ["/var/run/docker.sock:/s"]', /can control Docker/],
    ['network_mode: container:vpn', /"container:vpn" must run on each host/],
    ['deploy: { update_config: { order: start-first } }', /has no effect/],
  ]
  for (const [line, note] of cases) t.match((await accepted(web([line]))).notes, [note], line)
})

t.test('the memory that a service reserves', async (t) => {
  const cases: readonly (readonly [string, number | undefined])[] = [
    ['mem_reservation: 512m', 2 ** 29],
    ['mem_reservation: 0.5 GiB', 2 ** 29],
    ['mem_reservation: 10000000', 1e7],
    ['deploy: { replicas: 4, resources: { reservations: { memory: 1GB } } }', 2 ** 32],
    ['mem_reservation: 0', undefined],
    ['mem_limit: 1g', undefined],
  ]
  for (const [line, bytes] of cases)
    t.equal((await accepted(web([line]))).services[0]?.memoryBytes, bytes, line)
  await t.rejects(accepted(web(['mem_reservation: plenty'])), /"plenty" is not an amount of memory/)
})

t.test('the parallelism of an update', async (t) => {
  const read = (value: string) => accepted(web([`deploy: { update_config: { parallelism: ${value} } }`]))
  t.match(await read('3'), { services: [{ parallelism: 3 }], notes: [] })
  t.match(await read('0'), { services: [{ parallelism: 0 }] })
  for (const bad of ['-1', '1.5', 'half', '[2]']) await t.rejects(read(bad), /is not a number of copies/, bad)
})

t.test('failure_action exempts a service from the probation', async (t) => {
  for (const [action, skips] of Object.entries({
    continue: true,
    pause: true,
    rollback: undefined,
    typo: undefined,
  })) {
    const { services } = await accepted(web([`deploy: { update_config: { failure_action: ${action} } }`]))
    t.equal(services[0]?.skipsProbation, skips, action)
  }
})
