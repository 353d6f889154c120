import { writeFileSync } from 'node:fs'
import type Docker from 'dockerode'
import type { ComposeCall } from '../../../../providers/projects/runner/plan/compose-program.ts'

/** The name of the image in both engines. It has `/bin/sleep`, `/bin/test`, and no configuration. */
export const IMAGE = 'localhost/bb:1'

/** Compose and its engine, real or simulated. */
export interface Site {
  readonly folder: string
  compose(words: string, more?: Partial<ComposeCall>): Promise<unknown>
  ask(request: string, body?: object): Promise<unknown>
}

const USUAL = { image: IMAGE, pull_policy: 'never', command: ['/bin/sleep', '600'], stop_signal: 'SIGKILL' }
const GRANTS = { secrets: { key: { file: './key' } }, configs: { said: { content: 'hello' } } }
const CONFIG = 'Cmd Entrypoint Env User WorkingDir ExposedPorts Healthcheck StopSignal StopTimeout Labels'
const HOST_CONFIG = `NetworkMode PortBindings RestartPolicy Init ReadonlyRootfs CgroupParent Tmpfs ExtraHosts Dns DnsSearch DnsOptions
  Memory MemoryReservation NanoCpus VolumesFrom PidMode`

/** Creates containers as the runner does, and returns what the engine has after each run. */
export async function creations(site: Site): Promise<unknown[]> {
  const { folder, ask } = site
  const create = async (services: object, more: object = {}): Promise<unknown> => [
    await site.compose('-p shop --file - up --no-start --no-recreate --no-build', {
      input: JSON.stringify({ services, ...more }),
      variables: { COMPOSE_IGNORE_ORPHANS: 'true' },
    }),
    await inspections(site, 'shop'),
  ]
  await ask('POST /networks/create', { Name: 'outer' })
  await ask('POST /volumes/create', { Name: 'outer' })
  const web = {
    ...USUAL,
    ...{ scale: 2, restart: 'on-failure:3', user: '5:6', working_dir: '/tmp', stop_grace_period: '3s' },
    ...{ init: true, read_only: true, cgroup_parent: '/pool', tmpfs: ['/t:size=1m', '/u'] },
    ...{ dns: ['10.0.0.53'], dns_search: ['test'], dns_opt: ['ndots:1'], extra_hosts: ['a=10.0.0.9'] },
    deploy: { resources: { limits: { memory: '67108864', cpus: 0.5 } } },
    environment: { PRICE: '$$5' },
    labels: { a: 'b' },
    ports: ['8080:80', '127.0.0.1:8081:80', '53/udp'],
    expose: ['70'],
    healthcheck: {
      test: ['CMD', '/bin/test', '1'],
      interval: '1s',
      timeout: '2s',
      retries: 2,
      start_period: '3s',
    },
    networks: { default: { aliases: ['front'] }, outer: null },
    volumes: [
      ...['data:/data', '/anonymous', `${folder}/missing:/missing:ro`],
      { type: 'volume', source: 'outer', target: '/outer', volume: { nocopy: true } },
      { type: 'bind', source: folder, target: '/there', bind: { create_host_path: false } },
    ],
  }
  const resources = {
    networks: { default: { internal: true, labels: { c: 'd' } }, outer: { external: true } },
    volumes: { data: { labels: { e: 'f' } }, outer: { external: true } },
  }
  const absent = { type: 'bind', source: `${folder}/absent`, target: '/a', bind: { create_host_path: false } }
  const alone = { ...USUAL, network_mode: 'none' }
  const seen = [await create({ web }, resources)]
  await ask('DELETE /containers/shop-web-1')
  return [
    ...seen,
    await create(
      { web: { ...USUAL, scale: 2 } },
      { networks: { default: { name: 'outer', external: true } } },
    ),
    await create({
      side: {
        ...USUAL,
        container_name: 'side',
        network_mode: 'container:shop-web-2',
        healthcheck: { disable: true },
      },
    }),
    await create({ a: { ...alone, container_name: 'side' } }),
    await create({ a: { ...alone, image: 'localhost/none:1' } }),
    await create({ a: { ...alone, volumes: [absent] } }),
    await create({ a: { ...alone, volumes: ['none:/a'] } }, { volumes: { none: { external: true } } }),
    await create({ a: USUAL }, { networks: { default: { name: 'none-such', external: true } } }),
    await labelsOf(ask('GET /networks/shop_default')),
    await labelsOf(ask('GET /volumes/shop_data')),
  ]
}

/** Runs `up -d` as a user does, again, and with a changed service, and then `down`. Returns the containers, and what has stayed. */
export async function plainRuns(site: Site): Promise<unknown[]> {
  const seen: unknown[] = []
  let before: readonly string[] = []
  for (const mark of ['1', '1', '2']) {
    const db = { ...USUAL, healthcheck: { test: ['CMD', '/bin/test', '1'], interval: '200ms' } }
    const web = {
      ...USUAL,
      environment: { MARK: `\${MARK:-none}` },
      ...{ volumes: ['/anonymous'], secrets: ['key'], configs: ['said'] },
      depends_on: { db: { condition: 'service_healthy' } },
    }
    writeFileSync(`${site.folder}/compose.yaml`, JSON.stringify({ services: { db, web }, ...GRANTS }))
    writeFileSync(`${site.folder}/key`, 'sesame')
    writeFileSync(`${site.folder}/mark.env`, `MARK=${mark}\nCOMPOSE_PROJECT_NAME=plain\n`)
    const result = await site.compose('--env-file mark.env up -d')
    const ids = (await listed(site, 'plain')).flatMap(({ Id, Mounts }) => [
      Id,
      ...Mounts.flatMap(({ Name }) => Name ?? []),
    ])
    seen.push([result, await inspections(site, 'plain'), ids.map((id) => before.includes(id))])
    before = ids
  }
  const isThere = (path: string): Promise<boolean> => site.ask(`GET ${path}`).then(Boolean, () => false)
  const result = await site.compose('-p plain down')
  return [
    ...seen,
    result,
    await listed(site, 'plain'),
    await isThere('/networks/plain_default'),
    await isThere(`/volumes/${before.at(-1)}`),
  ]
}

async function listed({ ask }: Site, project: string): Promise<Docker.ContainerInfo[]> {
  const filters = encodeURIComponent(`{"label":["com.docker.compose.project=${project}"]}`)
  const all = (await ask(`GET /containers/json?all=1&filters=${filters}`)) as Docker.ContainerInfo[]
  return all.sort((a, b) => String(a.Names).localeCompare(String(b.Names)))
}

async function inspections(site: Site, project: string): Promise<string[][]> {
  const lines = async ({ Id }: Docker.ContainerInfo): Promise<string[]> => {
    const all = (await site.ask(`GET /containers/${Id}/json`)) as Docker.ContainerInspectInfo
    const { Name, State, Config, HostConfig, Mounts, NetworkSettings } = all
    const networks = Object.entries(NetworkSettings.Networks).map(([name, { Aliases }]) => [
      name,
      { aliases: Aliases?.filter((alias: string) => !Id.startsWith(alias)).join() ?? '', isIn: true },
    ])
    return linesOf(site.folder, {
      ...{ Name, Status: State.Status, networks: Object.fromEntries(networks) },
      ...picked(Config, CONFIG),
      ...picked(HostConfig, HOST_CONFIG),
      Mounts: Mounts.map(
        ({ Type, Name, Source, Destination, RW }) => `${Destination} ${Type} ${Name ?? Source} ${RW}`,
      ).sort(),
    })
  }
  return Promise.all((await listed(site, project)).map(lines))
}

async function labelsOf(inspection: Promise<unknown>): Promise<string[]> {
  return linesOf('FOLDER', picked((await inspection) as object, 'Name Internal Labels'))
}

function picked(fields: object, names: string): object {
  return Object.fromEntries(Object.entries(fields).filter(([name]) => names.split(/\s+/).includes(name)))
}

/** One line for each value that is set, without ids, and without the labels that the fake leaves out and the product does not read. */
function linesOf(folder: string, value: unknown, path = ''): string[] {
  if (/^\.ExposedPorts\./.test(path)) return [path]
  if (!value || /compose\.(version|depends_on|replace)$/.test(path)) return []
  if (typeof value !== 'object')
    return [`${path} ${value}`.replaceAll(folder, 'FOLDER').replace(/[\da-f]{64}/g, 'ID')]
  return Object.entries(value)
    .flatMap(([key, each]) => linesOf(folder, each, `${path}.${key}`))
    .sort()
}
