import { spawnSync } from 'node:child_process'
import t from 'tap'
import { bundleOf, read, web } from './sources.ts'

const version = spawnSync('docker-compose', ['version', '--short'], { encoding: 'utf8' }).stdout ?? ''
const skip = /^(1\.|$)/.test(version) && 'needs docker-compose 2 or later on the PATH'

const db = (more: string): string => `  db: { image: postgres, ${more} }`
const WRONG: readonly (readonly [yaml: string, refusal: RegExp])[] = [
  [web(['depends_on: [db]'], db('depends_on: [web]')), /:5: .*wait for each other: "web", "db", "web"/],
  [web(['links: [db]'], db('network_mode: "service:web"')), /:5: .*wait for each other/],
  [web(['depends_on: [web]']), /:4: .*wait for each other: "web", "web"/],
  [web(['links: ["bd:sql"]']), /:4: the link "bd:sql" names no service/],
  [web(['container_name: a'], db('container_name: a')), /:5: "db" has the container_name of "web"/],
  [web(['healthcheck: { test: x, start-period: 5s }']), /:4: .*did you mean "start_period"/],
  [web(['healthcheck: { test: x, start_period: 5 }']), /:4: .*a duration with a unit/],
  [web(['stop_grace_period: 30']), /:4: .*a duration with a unit/],
  [web(['logging: { driver: local, max-size: 1m }']), /:4: the key "max-size" is unknown/],
  [web(['logging: local']), /:4: .*"key: value"/],
  [web(['deploy: { resources: { memory: 1g } }']), /:4: the key "memory" is unknown/],
  [web(['deploy: { domains: [a.example.com] }']), /:4: .*belongs below "deploy:" in "x-constellation:"/],
  [web(['mem_limit: 1,5g']), /:4: .*a size such as/],
  [web(['cpus: 0,5']), /:4: .*a dot for a fraction/],
  [web(['privileged: enabled']), /:4: .*true or false/],
  [web(['cap_add: NET_ADMIN']), /:4: .*begins with "- "/],
  [web(['environment:']), /:4: .*give it a value/],
  [web(['volumes:']), /:4: .*give it a value/],
  [web(['depends_on: { db: { condition: healthy } }'], db('')), /:4: .*one of service_started/],
  [web(['volumes: [{ type: volume, target: /a, readonly: true }]']), /:4: .*did you mean "read_only"/],
  [web([], db('profiles: [off], restrat: always')), /:4: .*did you mean "restart"/],
  [web([], 'volumes: { data: { extrenal: true } }'), /:4: .*did you mean "external"/],
  [web([], 'volumes: { data: /srv/data }'), /:4: .*"key: value"/],
  [web([], 'networks: { a: { subnet: 10.0.0.0/24 } }'), /:4: the key "subnet" is unknown/],
  [web(['pull_policy: newer']), /:4: .*always, missing, never or build/],
  [web(['healthcheck: { disable: nope }']), /:4: .*true or false/],
  [
    web(['depends_on: { db: { condition: service_started, restart: always } }'], db('')),
    /:4: .*true or false/,
  ],
  [web(['volumes: [{ type: bind, source: /a, target: /a, read_only: ro }]']), /:4: .*true or false/],
  [web(['volumes: [{ type: bind, source: /a, target: /a, bind: { selinux: x } }]']), /:4: .*one of z, Z/],
  [
    web(['volumes: [{ type: bind, source: /a, target: /a, bind: { recursive: x } }]']),
    /:4: .*one of enabled/,
  ],
  [web([], 'networks: { default: { internal: private } }'), /:4: .*true or false/],
]
/** Lines with a place for a word, the words that work there, and some that do not. */
const CHOICES: readonly (readonly [line: string, right: string, wrong: string])[] = [
  [
    'restart: "@"',
    'no always unless-stopped on-failure on-failure:5 any none',
    'never Always unless_stopped always:3 on-failure:x',
  ],
  ['deploy: { restart_policy: { condition: "@" } }', 'none any on-failure', 'on_failure'],
  ['stop_signal: "@"', 'SIGINT quit SIGRTMIN+3 WINCH SIGPWR 9', 'SIGFOO 0'],
  ['cap_add: [CHOWN, "@"]', 'ALL net_admin CAP_SYS_PTRACE', 'NET-ADMIN CAP_ALL'],
  ['cap_drop: ["@"]', 'all MKNOD', 'NETRAW'],
  ['ipc: "@"', 'host shareable none private', 'shared'],
  ['pid: "@"', 'host', 'true'],
  ['uts: "@"', 'host', 'own'],
  ['isolation: "@"', 'default', 'hyperv'],
  ['ports: [{ target: 80, mode: "@" }]', 'host ingress', 'local'],
  ['volumes: ["/a:/a:@"]', 'ro rw,Z ro,rslave cached', 'readonly r0 RO ro,shard'],
  ['volumes: [{ type: bind, source: /a, target: /a, bind: { propagation: "@" } }]', 'rshared slave', 'share'],
  ['devices: [{ source: /dev/null, target: /dev/a, permissions: "@" }]', 'rw rwm', 'ro'],
  ['logging: { options: { mode: "@" } }', 'non-blocking', 'nonblocking'],
]
const RIGHT = web(
  [
    ...[
      'command:',
      'deploy:',
      'init: yes',
      'cpus: .5',
      'mem_limit: 1.5GB',
      'memswap_limit: -1',
      'shm_size: 64MiB',
    ],
    ...[
      'stop_grace_period: 1m30s',
      'ulimits: { nproc: 9, nofile: { soft: 1, hard: 2 } }',
      'links: ["db:sql"]',
    ],
    ...['networks: { default: }', 'logging: { x-a: 1, options: { max-size: 1m } }', 'build: { context: . }'],
    'depends_on: { db: { condition: service_healthy, restart: true } }',
  ],
  `${db('healthcheck: { test: x, start_period: 0s }')}\nvolumes: { a: , b: {}, c: { external: { name: d } } }`,
)

t.test('the plan refuses what Compose would reject on a host', async (t) => {
  for (const [yaml, refusal] of WRONG) t.match((await read(bundleOf(yaml))).refusals, [refusal], yaml)
  t.same((await read(bundleOf(RIGHT))).refusals, [])
})

/** With a wrong word in these lines, earlier releases have run the service. */
const ONLY_NOTED = /restart|ports|\/a:\/a|devices/

t.test('a word that Docker does not know is refused or noted, and never quoted', async (t) => {
  const refusalsOf = async (line: string, word: string): Promise<readonly string[]> => {
    const yaml = web([line.replace('@', () => '$'.concat('{WORD}'))])
    const { refusals, notes } = await read({ ...bundleOf(yaml), variables: { WORD: word } })
    if (!ONLY_NOTED.test(line)) return refusals
    t.same(refusals, [], 'files that have worked are not refused')
    return notes.filter((note) => note.includes('does not know'))
  }
  for (const [line, right, wrong] of CHOICES) {
    for (const word of right.split(' ')) t.same(await refusalsOf(line, word), [], `${line} ${word}`)
    for (const word of [...wrong.split(' '), 'hunter2'])
      t.match(
        await refusalsOf(line, word),
        [/^(?!.*hunter2).*:4: Docker does not know .*write /s],
        `${line} ${word}`,
      )
  }
  t.same(await refusalsOf('restart: "@"', ''), [], 'an empty value is the default')
  t.match((await read(bundleOf(web(['ulimits: { nofiles: 1 }'])))).refusals, [/:4: .*name in "ulimits"/])
  t.same(
    (await read(bundleOf(web([], db('profiles: [off], stop_signal: never'))))).refusals,
    [],
    'it does not run',
  )
})

t.test('Compose agrees with these examples', { skip }, async (t) => {
  const isAccepted = (input: string): boolean =>
    spawnSync('docker-compose', ['-p', 'shop', '-f', '-', 'config', '-q'], { input }).status === 0
  t.same([RIGHT, ...WRONG.map(([yaml]) => yaml)].filter(isAccepted), [RIGHT])
})

t.test('a key without a value in a later file keeps what an earlier file says, as in Compose', async (t) => {
  const yaml = web(
    ['ports: ["81:80"]', 'volumes: ["/a:/a"]'],
    '---\nservices: { web: { ports: , volumes: } }',
  )
  t.match(await read(bundleOf(yaml)), {
    refusals: [],
    shape: { services: [{ ports: ['81/tcp'] }], data: [{ key: 'path:/a' }] },
  })
})

t.test('newer keys of Compose are passed on, or refused for what they are', async (t) => {
  t.same((await read(bundleOf(web(['umask: "0027"'])))).refusals, [])
  t.match((await read(bundleOf(web([], 'jobs: { a: { image: b } }')))).refusals, [/:4: the jobs of Compose/])
  for (const port of ['"3868:3868/sctp"', '"3868/SCTP"', '{ target: 3868, protocol: sctp }'])
    t.match((await read(bundleOf(web([`ports: [${port}]`])))).refusals, [/:4: .*SCTP/], port)
})

t.test('a port is bound to the address that its network chooses', async (t) => {
  const bound = (address: string) =>
    `driver_opts: { com.docker.network.bridge.host_binding_ipv4: "${address}" }`
  const addressesOf = async (ports: string, networks: string, joined = '[default]') => {
    const { shape, refusals } = await read(
      bundleOf(web([`ports: [${ports}]`, `networks: ${joined}`], `networks: { ${networks} }`)),
    )
    return [...refusals, ...(shape.services[0]?.published ?? []).map(({ boundTo = 'all' }) => boundTo)].join()
  }
  const local = `{ ${bound('127.0.0.1')} }`
  const forms = '"1:1", "2-3:2-3/udp", { target: 4, published: 4 }, "10000-12000:10000-12000", 5'
  t.equal(await addressesOf(forms, `default: ${local}`), Array(4).fill('127.0.0.1').join())
  t.equal(await addressesOf('"0.0.0.0:1:1", "10.0.0.1:2:2"', `default: ${local}`), 'all,10.0.0.1')
  t.equal(await addressesOf('"1:1"', `default: { ${bound('0.0.0.0')} }`), 'all')
  t.equal(await addressesOf('"1:1"', `default: , other: ${local}`), 'all')
  t.equal(await addressesOf('"1:1"', `a: { internal: true }, b: ${local}`, '[a, b]'), '127.0.0.1')
  t.equal(await addressesOf('"1:1"', `a: , b: ${local}`, '[b, a]'), 'all')
  t.equal(await addressesOf('"1:1"', `a: , b: ${local}`, '{ a: , b: { gw_priority: 1 } }'), '127.0.0.1')
  const own = '$'.concat('{CONSTELLATION_NODE_ADDRESS}')
  t.equal(await addressesOf('"1:1"', `default: { ${bound(own)} }`), own)
})
