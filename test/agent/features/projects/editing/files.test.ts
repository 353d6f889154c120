import { chmodSync } from 'node:fs'
import t from 'tap'
import { LEVEL } from '../../../../../agent/cluster/levels/table.ts'
import type { Project } from '../../../../../providers/projects/model/project.ts'
import type { Bundle } from '../../../../../providers/projects/model/version.ts'
import { MARKERS, sampleFor } from '../../../../providers/sops/fixtures.ts'
import { sceneOf } from '../../../../providers/sources/origins/git/scene.ts'
import { LACKS_GIT } from '../../../../real/files/git-server.ts'
import {
  PROJECTS_COMMITS,
  readFixture,
  type StoredProjects,
} from '../../../../real/upgrade/stored/projects/fixture.ts'
import { projectServer, requestOf, WEB, WITH_DB } from '../api/server.ts'
import { TARGET } from '../backups/split-site.ts'
import { followedSite, use } from '../deploy/followed-site.ts'
import { editingSite, URL } from './site.ts'

const SECRETS = /hunter2|Tr0ub4dor|old-secret|internal-name|BEGIN KEY/i
const ENV =
  '# Passwords\r\nPASSWORD=hunter2hunter2 # of the database\r\nexport KEY="-----BEGIN KEY\nTr0ub4dor"\r\n' +
  "# PASSWORD=old-secret\r\nEMPTY=\r\nHOST = 'internal-name'\r\nMODE=slow"
const COMPOSE = `include: [db/db.yaml]
services:
  web:
    image: nginx
    env_file: web.yaml
    environment: [MODE=$MODE, A=1]
    volumes: [./start.sh:/start.sh:ro, ../shared/site.conf:/site.conf:ro]
  debug: { image: busybox, profiles: [debug] }
`
const FILES = {
  'compose.yaml': COMPOSE,
  'compose.override.yaml': 'services: { web: { hostname: web } }\n',
  'db/db.yaml': 'services: { db: { extends: { file: base.yaml, service: db } } }\n',
  'db/base.yaml': 'services: { db: { image: postgres } }\n',
  '.env': ENV,
  'web.yaml': 'TOKEN: Tr0ub4dor\n',
  'start.sh': 'echo hunter2\n',
  '../shared/site.conf': 'listen 80;\n',
}

t.test(
  'the files are listed by kind, and no value of an env file is sent until it is asked for',
  async (t) => {
    const { deployFolder, open, root } = await editingSite(t)
    await deployFolder('app', FILES)
    const { base, files, ...rest } = await open()
    t.same(
      files.map(({ path, kind }) => `${kind} ${path}`),
      [
        'compose app/compose.yaml',
        'compose app/compose.override.yaml',
        'compose app/db/base.yaml',
        'compose app/db/db.yaml',
        'env app/.env',
        'env app/web.yaml',
        'other app/start.sh',
        'other shared/site.conf',
      ],
    )
    t.notMatch(JSON.stringify([files, rest]), SECRETS)
    t.equal(files[0].text, COMPOSE)
    t.equal(
      files[4].text,
      '# Passwords\nPASSWORD=<hidden 1> # of the database\nexport KEY=<hidden 2>\n# PASSWORD=<hidden 3>\nEMPTY=\nHOST = <hidden 4>\nMODE=<hidden 5>',
    )
    const value = (path: string, number: number) => root(`POST ${URL}/value`, { base, path, number })
    t.same((await value('app/.env', 4)).json(), { text: "'internal-name'" })
    for (const [path, number] of [
      ['app/.env', 6],
      ['app/start.sh', 1],
      ['app/compose.yaml', 1],
    ] as const)
      t.equal((await value(path, number)).statusCode, 404, path)
  },
)

t.test('saving keeps untouched values byte for byte, and all else of the version', async (t) => {
  const { files, at, deployFolder, save, planEdit, stored, bundle, record, world } = await editingSite(t)
  files({ 'app/start.sh': '' })
  chmodSync(at('app/start.sh'), 0o755)
  await deployFolder('app', FILES, '--profile debug --on n2 --healthy-within 7m')
  const [first, before] = [record(), bundle()]
  t.ok((await planEdit({ 'app/.env': ['MODE', 'MODE'] })).plan.changesNothing, 'the text as it was shown')
  world.tags = { nginx: 'newer', redis: 'newer' }
  const { differences, plan } = await save({
    'app/.env': ['MODE=<hidden 5>', 'MODE=fast-typed\nNEW=<hidden 1>'],
    'app/compose.yaml': ['  debug:', '  cache: { image: redis }\n  debug:'],
  })
  t.equal(stored('app/.env'), ENV.replace('MODE=slow', 'MODE=fast-typed\r\nNEW=hunter2hunter2'))
  t.same(differences[0].lines.slice(-3), ['-MODE=<hidden 5>', '+MODE=<new value>', '+NEW=<hidden 1>'])
  t.notMatch(JSON.stringify([differences, plan]), SECRETS)
  const others = ({ files, edited: _, ...rest }: typeof before) => [
    rest,
    files.filter(({ path }) => !/\.env|compose\.yaml/.test(path)),
  ]
  t.same(others(bundle()), others(before), 'other files, modes and the profile')
  t.same([record().placement, record().healthyWithinMs], [first.placement, 420_000])
  t.has(record().versions.at(-1).images, {
    ...first.versions[0].images,
    redis: { reference: 'constellation.invalid/newer' },
  })
  t.equal(world.levels.at(-1), LEVEL.browserEdits)
})

t.test('no plan and no error repeats a hidden value', async (t) => {
  const { deployFolder, requestOf, root, world } = await editingSite(t)
  await deployFolder('app', FILES)
  world.tags = new Proxy({}, { get: () => null })
  const lines = ['image', 'ports', 'user', 'network_mode', 'env_file', 'restart', 'container_name'].flatMap(
    (key) =>
      ['PASSWORD', 'HOST'].map((name) => `${key}: ${key === 'ports' ? `["${use(name)}"]` : use(name)}`),
  )
  const edits = [
    ...[...lines, `volumes: ["/srv/${use('HOST')}:/data"]`, `volumes: ["./${use('HOST')}:/data:ro"]`].map(
      (line) => ({
        'app/compose.override.yaml': `services: { web: {\n  ${line.replace(/: (\$.*)/, ': "$1"')} } }\n`,
      }),
    ),
    {
      'app/compose.override.yaml': `x-constellation: { deploy: { domains: ["${use('HOST')}.example.com"], on: "${use('HOST')}" } }\n`,
    },
    { 'app/compose.override.yaml': 'include: [start.sh, web.yaml]\n' },
    { 'app/.env': ['HOST =', 'COMPOSE_FILE='] as const },
    { 'app/.env': ['HOST =', 'no name ='] as const },
    { 'app/.env': ['# PASSWORD=', ''] as const },
    { 'app/.env': ['# Passwords', 'A="open'] as const },
    { 'app/.env': null, 'app/start.sh': null },
  ]
  for (const edit of edits) {
    const { body, statusCode } = await root(`PUT ${URL}`, await requestOf(edit, { dryRun: true }))
    t.ok([200, 422].includes(statusCode) && !SECRETS.test(body), JSON.stringify(edit), { body })
  }
})

t.test('a placeholder is never deployed as a value', async (t) => {
  const { deployFolder, requestOf, root } = await editingSite(t)
  await deployFolder('app', FILES)
  for (const [edit, message] of [
    [{ 'app/.env': ['<hidden 5>', 'x<hidden 5>'] }, /\.env:7: a hidden value must stand alone/],
    [{ 'app/.env': ['<hidden 5>', '<hidden 9>'] }, /stands for no value/],
    [{ 'app/new.env': 'A=<hidden 1>' }, /cannot be copied into another file/],
    [{ 'app/compose.yaml': ['A=1', 'A=<hidden 1>'] }, /cannot be copied into another file/],
    [{ 'app/unused.env': 'A=1' }, /does not use this file/],
    [{ 'app/compose.override.yml': 'name: shop' }, /reads only one override file/],
    [{ 'app/compose.yaml': ['image: nginx', 'image: [nginx'] }, /compose.yaml:\d/],
    [{ '../up': '' }, /no plain relative path/],
  ] as const)
    t.match((await root(`PUT ${URL}`, await requestOf(edit))).json().error.message, message)
})

t.test('an added override file counts, also beside files that -f has named', async (t) => {
  for (const [file, flags] of [
    ['compose.yaml', ''],
    ['stack.yaml', '-f stack.yaml'],
  ]) {
    const { deployFolder, save, bundle } = await editingSite(t)
    await deployFolder('app', { [file]: WEB }, flags)
    const { plan } = await save({ 'compose.override.yaml': 'services: { more: { image: nginx } }' })
    t.same([bundle().composeFiles, plan.services.length], [[file, 'compose.override.yaml'], 2])
    await save({ 'compose.override.yaml': null })
    t.same(bundle().composeFiles, [file])
  }
})

t.test('a file from SOPS is not shown, cannot be changed, and stays guarded', async (t) => {
  const { deployFolder, open, save, root, requestOf, planEdit, bundle } = await editingSite(t)
  const encrypted = await sampleFor((await root('POST /api/v1/recipients')).json().recipient, 'planted.env')
  await deployFolder('app', { 'compose.yaml': WEB, '.env': encrypted })
  const [{ base, files }, before] = [await open(), bundle().files[0]]
  t.same(files[1], { path: '.env', kind: 'sops', text: null })
  t.equal((await root(`POST ${URL}/value`, { base, path: '.env', number: 1 })).statusCode, 404)
  for (const text of ['A=1', null])
    t.match((await root(`PUT ${URL}`, await requestOf({ '.env': text }))).body, /read-only here/)
  const served = await planEdit({ 'compose.yaml': `${WEB}    volumes: [".:/www:ro"]\n` })
  t.match(served.plan.refusals[0].message, /would contain ".env" in clear text/)
  t.notMatch(JSON.stringify(await save({ 'compose.yaml': `${WEB}    user: www\n` })), MARKERS.planted)
  t.same(bundle().files[0], before)
})

t.test('a value that the environment of a deploy overrides is pointed out', async (t) => {
  const { run, open, planEdit } = await editingSite(t)
  const { bundle } = requestOf(`${WEB}    user: $WHO\n`, {}, { '.env': 'WHO=ann' })
  await run({ bundle: { ...bundle, variables: { WHO: 'bob' } } })
  t.match((await open()).notes, [/overrides WHO of .env/])
  t.match(JSON.stringify((await planEdit({ '.env': 'WHO=eve' })).plan.notes), /overrides WHO of .env/)
})

t.test('a new project is collected like a folder', async (t) => {
  const { root, begin, bundle, finish, open } = await editingSite(t)
  const texts = {
    'docker-compose.yml': `${WEB}    volumes: [./start.sh:/start.sh:ro, ./conf:/etc/app]\n`,
    'docker-compose.override.yml': 'services: { db: { image: postgres } }',
    '.env': 'A=hunter2',
    'conf/app.ini': 'a=1',
    'README.md': '',
  }
  const changes = [
    ...Object.entries(texts).map(([path, text]) => ({ path, text })),
    { path: 'start.sh', base64: '/w==', isExecutable: true },
  ]
  t.match(
    (await root(`PUT ${URL}`, { base: null, changes: changes.slice(2) })).body,
    /there is no Compose file/,
  )
  const { plan, differences } = await begin({
    base: null,
    changes,
    switches: { domains: ['shop.example.com=web:80'] },
  })
  t.same(
    plan.services.map(({ name }) => name),
    ['web', 'db'],
  )
  t.match([plan.domains, plan.edits], [[{ name: 'shop.example.com' }], [{ path: './conf/app.ini' }]])
  t.match(JSON.stringify(plan.notes), /not stored: README.md"/)
  t.notMatch(JSON.stringify(differences), SECRETS)
  t.same(bundle().files.at(-1), changes.at(-1))
  t.match((await root(`PUT ${URL}`, { base: null, changes })).json(), { error: { code: 'PRJ_EXISTS' } })
  await finish()
  const { writable } = bundle()
  const next = await begin({ base: (await open()).base, changes: [{ path: '.env', text: 'A=2' }] })
  t.same(
    [bundle().writable, next.plan.edits],
    [writable, undefined],
    'an edit leaves the writable folder alone',
  )
  t.notMatch(JSON.stringify(next.plan.notes), /has no files here/)
})

t.test('files in a data folder are refused with a remedy that the web UI can follow', async (t) => {
  const { root } = await editingSite(t)
  const changes = [
    { path: 'compose.yaml', text: `${WEB}    volumes: [./data:/data]\n` },
    { path: 'data/seed.txt', text: 'one' },
  ]
  const { plan } = (await root(`PUT ${URL}`, { base: null, changes, dryRun: true })).json()
  t.match(plan.refusals, [
    { message: /has files here, but is data/, remedy: /to begin empty, remove its files here$/ },
  ])
})

t.test('a folder that becomes writable keeps its files, and an env file in one deletes none', async (t) => {
  const { deployFolder, save, bundle } = await editingSite(t)
  const compose = `${WEB}    env_file: site/app.env\n    volumes: [./site:/srv/site:ro]\n`
  await deployFolder('app', { 'compose.yaml': compose, 'site/app.env': 'A=1', 'site/page.txt': 'hello' })
  t.match((await save({ 'compose.yaml': [':ro', ''] })).plan.edits, [
    { path: './site/app.env' },
    { path: './site/page.txt' },
  ])
  const { writable } = bundle()
  await save({ 'site/page.txt': null })
  t.same(bundle().writable, writable)
})

t.test('a template gives the files of a new project', async (t) => {
  const { root, begin, stored } = await editingSite(t)
  const template = {
    toml: `[variables]\nmain_domain = "${use('domain')}"\n[config]\nenv = ["PASSWORD=${use('password')}"]\n[[config.domains]]\nserviceName = "web"\nport = 80\nhost = "${use('main_domain')}"\n`,
    compose:
      'services: { web: { image: nginx, privileged: true, ports: ["80:80"], environment: [PASSWORD] } }',
  }
  const ask = (more = {}) =>
    root('POST /api/v1/compose/template', { name: 'shop', domains: ['a.example.com'], template, ...more })
  t.equal((await ask({ template: { url: '/etc' } })).statusCode, 400, 'no folder of the host is read')
  t.equal((await ask({ template: { ...template, toml: '[' } })).statusCode, 422)
  const { files, privileges } = (await ask()).json()
  t.match(privileges, [/"web" .*privileged/])
  t.match((await begin({ base: null, changes: files })).plan.domains, [{ name: 'a.example.com' }])
  t.match(stored('.env'), /^PASSWORD=\w{12}/)
  t.equal((await ask()).statusCode, 409)
})

t.test('a project that follows a source is read-only, and gives the lines to commit', async (t) => {
  const { root, record } = await followedSite(t)
  const before = record()
  const { base, follows } = (await root(`GET ${URL}`)).json()
  t.has(follows, { source: 'infra' })
  const request = { base, changes: [], switches: { domains: ['a.example.com'] } }
  const { differences } = (await root(`POST ${URL}/draft`, request)).json()
  t.same(
    differences[0].lines.filter((line: string) => /^[+-]/.test(line)),
    ['+', '+x-constellation:', '+  deploy:', '+    domains: [a.example.com]'],
  )
  t.match(await root(`PUT ${URL}`, request), { statusCode: 422, body: /follows the source/ })
  t.same(record(), before)
})

t.test('the first switch of a project of flags writes down all that the flags have set', async (t) => {
  const { deployFolder, open, save, planEdit, stored } = await editingSite(t)
  const compose = `${WEB}  db: { image: postgres, volumes: [db:/data] }\nvolumes: { db: }\n`
  await deployFolder(
    'app',
    { 'compose.yaml': compose },
    '--on db=n2 --copies web=2 --domain a.example.com=web:80 --healthy-within 7m',
  )
  t.same((await open()).switches, {
    domains: ['a.example.com=web:80'],
    standby: false,
    confirmWrites: false,
    backups: [],
  })
  t.ok((await planEdit({}, { switches: { standby: false } })).plan.changesNothing)
  const { plan } = await save({}, { switches: { domains: ['a.example.com=web:80', 'b.example.com=web:80'] } })
  t.same(plan.settings, [{ key: 'domains', from: 'a.example.com', to: 'a.example.com,b.example.com' }])
  t.ok(stored('compose.yaml').startsWith(compose))
})

t.test(
  'backups that a command has added are kept in a project of flags, and in one with the key',
  async (t) => {
    const { deployFolder, configure, open, save, context } = await editingSite(t)
    await deployFolder('app', { 'compose.yaml': WITH_DB })
    await configure('shop', { to: TARGET }, {})
    t.same((await open()).switches.backups, ['n3'])
    t.same(
      (await save({}, { switches: { domains: ['a.example.com=web:80'] } })).plan.settings.map(
        ({ key }) => key,
      ),
      ['domains'],
    )
    await save({}, { switches: { backups: [] } })
    t.same(context.store.backups.values.get('shop').targets, [])
    await configure('shop', { to: TARGET }, {})
    t.has(await open(), {
      notes: ['The files lack the backups to n3, so an edit here adds the lines for that.'],
      switches: { backups: ['n3'] },
    })
    const { plan, differences } = await save({ 'compose.yaml': ['services:', '# Ours\nservices:'] })
    t.same(plan.settings ?? [], [], 'an edit of other lines keeps them')
    t.match(differences[0].lines.join('\n'), /^\+ +backup: .*n3/m)
    t.same((await open()).notes, [])
  },
)

t.test('the files that earlier releases have stored can be opened and edited', async (t) => {
  for (const commit of Object.values(PROJECTS_COMMITS)) {
    const { context, consensus, write, root } = await editingSite(t)
    const { records, backup } = readFixture<StoredProjects>(`${commit}-projects`)
    const { bundle } = backup.manifest as { bundle: Bundle }
    const key = `${context.store.prefixes.projects}restored`
    const record = records[key] as Project
    const operations = [...new Set(record.versions.map((each) => each.bundle))].map((id) =>
      context.store.storingBundle(id, bundle),
    )
    await consensus.propose({ type: 'kv.txn', operations })
    await write(key, record)
    const url = '/api/v1/projects/restored/compose'
    const { base, files } = (await root(`GET ${url}`)).json()
    const [{ path, text }] = files
    t.equal(btoa(text), bundle.files.find((each) => each.path === bundle.composeFiles[0]).base64, commit)
    const { plan } = (
      await root(`PUT ${url}`, { base, changes: [{ path, text: `${text}\n# edited` }], dryRun: true })
    ).json()
    t.same(
      [plan.refusals, plan.images.map(({ reference }) => reference)],
      [[], Object.values(record.versions.at(-1).images).map(({ reference }) => reference)],
    )
  }
})

t.test('a template is fetched from a git repository', { skip: LACKS_GIT }, async (t) => {
  const { site, overHttp } = sceneOf(t)
  const commit = site.commit({ 'app/template.toml': '', 'app/docker-compose.yml': WEB })
  const [server, { root }] = [await overHttp(), await projectServer(t)]
  const ask = (url: string) =>
    root('POST /api/v1/compose/template', { name: 'shop', domains: [], template: { url, path: 'app' } })
  t.match((await ask(server.url('site'))).json().files.at(-1), {
    path: 'compose.override.yaml',
    text: new RegExp(`app ${commit}`),
  })
  t.match(await ask(server.url('none')), { statusCode: 422 })
})
