import t from 'tap'
import { LEVEL } from '../../../../../agent/cluster/levels/table.ts'
import { settingFlags } from '../../../../../agent/features/projects/cli/deploy/setting-flags.ts'
import { findingAbout } from '../../../../../agent/features/projects/cluster/named-findings.ts'
import type { DeployPlan } from '../../../../../agent/features/projects/contract/deploy/plan.ts'
import { PROJECT_CODES } from '../../../../../agent/features/projects/contract/finding-codes.ts'
import { DEFAULT_PLACEMENT } from '../../../../../providers/projects/schedule/placement-change.ts'
import { isolateShape } from '../../../../../providers/projects/spec/isolation.ts'
import { beginImageUpdate } from '../../../../../providers/projects/updates/decisions.ts'
import { host } from '../api/fixtures.ts'
import { requestOf, WEB, WITH_DB, WITH_SECRET, withKey } from '../api/server.ts'
import { copies, on, SHOP, SPLIT, splitSite } from '../groups/site.ts'
import { site } from '../standby/site.ts'

const APP = 'services:\n  web: { image: nginx, ports: ["8080:80"] }\n'
const ALL =
  'domains: [a.example.com], unpublish: true, on: [n1, n2, n3], copies: 2..3, cpu: 70, failback: true, healthy_within: 7m, auto_update: "03:00-05:00"'
const changesOf = ({ settings = [] }: DeployPlan): string[] =>
  settings.map(({ service = '', key, from, to }) => `${service} ${key}: ${from} > ${to}`.trim())

t.test('deleting a line undoes it, and removing the whole key changes nothing', async (t) => {
  const { deploy, plan, record, world, root } = await splitSite(t)
  await deploy(withKey(APP, ALL))
  t.same(world.levels, [LEVEL.declaredSettings])
  t.equal((await plan(withKey(APP, ALL))).changesNothing, true)
  t.match(await plan(APP), { settings: undefined, services: [{ action: 'unchanged' }] })
  await deploy(APP)
  t.equal(
    (await root('POST /api/v1/projects/shop/scale', { copies: { min: 2, max: 3 } })).json().nextDeploy,
    undefined,
  )
  t.same(changesOf(await plan(withKey(APP, ALL.replace('unpublish: true, ', '')))), [
    'unpublish: true > null',
  ])
  t.same(changesOf(await plan(withKey(APP, ''))), [
    'domains: a.example.com > null',
    'unpublish: true > null',
    'healthy_within: 7m > null',
    'auto_update: 03:00-05:00 UTC > null',
    'on: n1,n2,n3 > null',
    'copies: 2..3 > null',
    'cpu: 70 > null',
    'failback: true > null',
  ])
  await deploy(withKey(APP, ''))
  t.same(
    [record().placement, record().autoUpdate, record().versions.at(-1).shape.routing],
    [DEFAULT_PLACEMENT, undefined, undefined],
  )
})

t.test('route_rollback is planned, stored and exported like any other line', async (t) => {
  const { deploy, plan, record, root } = await splitSite(t)
  await deploy(withKey(APP, ''))
  t.same(changesOf(await plan(withKey(APP, 'route_rollback: false'))), ['route_rollback: null > false'])
  await deploy(withKey(APP, 'route_rollback: false'))
  t.ok(record().declared.keepsUnanswered)
  t.match((await root('GET /api/v1/projects/shop/export')).body, 'route_rollback: false')
  await deploy(withKey(APP, ''))
  t.notOk(record().declared.keepsUnanswered)
})

t.test('a key that says what flags have set replaces no container', async (t) => {
  const { deploy, plan } = await splitSite(t)
  const flags = { placement: on('n1', 'n2'), domains: { add: ['a.example.com'] } }
  t.same(changesOf(await plan(APP, flags)), [
    'domains: null > a.example.com',
    'on: null > n1,n2',
    'copies: null > 2',
  ])
  await deploy(APP, flags)
  const same = await plan(withKey(APP, 'on: [n1, n2], domains: ["a.example.com=web:80"]'))
  t.same([changesOf(same), same.services.map(({ action }) => action)], [[], ['unchanged']])
})

t.test('a domain forgets the port that its line no longer names', async (t) => {
  const { deploy, plan } = await splitSite(t)
  await deploy(withKey(APP, 'domains: ["a.example.com=web:81"]'))
  t.same(changesOf(await plan(withKey(APP, 'domains: [a.example.com]'))), [
    'domains: a.example.com=web:81 > a.example.com=web:80',
  ])
})

t.test('the key makes the lines of services binding', async (t) => {
  const { deploy, plan, root, groups, settle } = await splitSite(t)
  await deploy(SHOP, SPLIT)
  const file = withKey(SHOP, '', 'db: { on: n1 }, web: { copies: 3 }')
  t.same(changesOf(await plan(file)), [])
  await deploy(file)
  const { nextDeploy } = (await root('POST /api/v1/projects/shop--web/scale', copies(2))).json()
  t.match(nextDeploy, { undoes: true, text: 'write `copies: 2` at compose.yaml:2' })
  await settle()
  t.same(changesOf(await plan(file)), ['web copies: 2 > 3'])
  t.same(changesOf(await plan(withKey(SHOP, ''))), ['db on: n1 > null', 'web copies: 2 > null'])
  await deploy(withKey(SHOP, ''))
  t.match(groups(), [{ name: 'shop', placement: DEFAULT_PLACEMENT, homes: [{ node: 'n1' }] }])
})

t.test('a flag that contradicts the file is refused with the line to write', async (t) => {
  const { deploy } = await site(t)
  const cases = [
    ['copies: 2', '--copies 3', 'write `copies: 3` in the file'],
    ['', '--standby', 'add `standby: true` under x-constellation.deploy'],
    ['standby: true', '--standby-on n3', 'write `standby: n3` in the file'],
    ['standby: n2', '--no-standby', 'write `standby: false` in the file'],
    ['standby: n2', '--takeover manual', 'add `takeover: manual`'],
    ['standby: n2', '--standby-include /srv', 'add `standby_include: [/srv]`'],
    ['', '--copies web=1', 'add `copies: 1` under x-constellation.services.web'],
    ['', '--once', 'add `once: true`'],
    [ALL, '--domain b.example.com', 'write `domains: [a.example.com, b.example.com]` in the file'],
    [ALL, '--remove-domain all', 'delete `domains:` from the file'],
    [ALL, '--no-auto-update', 'delete `auto_update:` from the file'],
    [ALL, '--no-unpublish', 'write `unpublish: false`'],
    [ALL, '--healthy-within 90s', 'write `healthy_within: 1m30s`'],
  ]
  for (const [lines, flags, remedy] of cases) {
    const { plan } = JSON.parse((await deploy(`${flags} --json`, withKey(APP, lines))).out)
    t.match(plan.refusals[0], { where: 'compose.yaml:1', remedy }, flags)
  }
  for (const [file, flags] of [
    [withKey(APP, ALL), '--domain a.example.com --unpublish --cpu 70 --auto-update 03:00-05:00 --no-once'],
    [withKey(APP, 'on: [n1, n2]'), '--copies 2 --no-standby --no-auto-update --remove-domain all'],
    [withKey(WITH_DB, 'standby: n2'), '--standby --takeover auto'],
  ])
    t.match(await deploy(`${flags} --dry-run`, file), { code: 0 }, flags)
})

t.test('only a deploy undoes scale: a secret, an update, a start and a rollback do not', async (t) => {
  const { deploy, root, record, settle, change, context } = await splitSite(t)
  const file = withKey(WITH_SECRET, 'copies: 2')
  const post = async (verb: string, body = {}) => {
    const answer = await root(`POST /api/v1/projects/shop/${verb}`, body)
    await settle()
    return answer.json()
  }
  const setSecret = (value: string) => root('PUT /api/v1/secrets/password', { base64: btoa(value) })
  await setSecret('first')
  await deploy(withKey(WITH_SECRET, ''))
  t.match(
    (await post('scale', copies(3))).nextDeploy.text,
    '`copies: 3` under x-constellation.deploy (compose.yaml:1)',
  )
  await deploy(file)
  await post('scale', copies(3))
  await setSecret('second')
  await settle()
  await change(
    beginImageUpdate([record()], { nginx: { reference: 'newer', platforms: [] } }, context.clusterOf())[0],
  )
  await settle()
  await post('stop')
  await post('start')
  await post('rollback', { to: 1 })
  t.match(record(), { current: 5, placement: copies(3) })
  t.match((await post('scale', copies(2))).nextDeploy, { undoes: false }, 'the last deployed file counts')
  await post('scale', copies(3))
  await deploy(file)
  t.match(record().placement, copies(2))
})

t.test('a deploy undoes the move of a project without data, but never onto a drained host', async (t) => {
  const { deploy, root, record, settle, world } = await splitSite(t)
  const file = withKey(WEB, 'on: n1')
  const moveAndDeploy = async () => {
    const { nextDeploy } = (await root('POST /api/v1/projects/shop/move', { to: 'n2' })).json()
    await settle()
    await deploy(file)
    return [nextDeploy, record().placement]
  }
  await deploy(file)
  t.match(await moveAndDeploy(), [{ undoes: true, text: 'write `on: [n2]` at compose.yaml:1' }, on('n1')])
  world.nodes[0] = host('n1', { isCordoned: true })
  t.match(await moveAndDeploy(), [
    { undoes: false, text: 'once the hosts in the file take copies' },
    on('n2'),
  ])
  await deploy(withKey(WEB, 'on: [n1, n2]'))
  t.match(record().placement, on('n2'))
  await t.rejects(deploy(withKey(WEB, 'on: n9')), /there is no node "n9"/)
})

t.test('a list of hosts adds no second writer to shared data', async (t) => {
  const { deploy, record } = await splitSite(t)
  const file = (lines: string) =>
    `${WITH_DB}x-constellation: { shared: [db], deploy: { ${lines} } }`.replace(
      'db: }',
      'db: { external: true } }',
    )
  await deploy(file(''))
  await deploy(file('on: [n1, n2]'))
  t.match(record().placement, { ...on('n1', 'n2'), ...copies(1) })
})

t.test('a restored copy ignores the key', async (t) => {
  const { run, change, record, plan } = await site(t)
  await run(requestOf(APP))
  await change({
    versions: record().versions.map((each) => ({ ...each, shape: isolateShape(each.shape, 'copy') })),
  })
  const planned = await plan(withKey(APP, ALL))
  t.same([planned.refusals, changesOf(planned), planned.domains], [[], [], undefined])
})

t.test('advice names lines in place of flags', async (t) => {
  const { plan, world } = await site(t)
  t.match((await plan(withKey(WITH_DB, ''))).survival.lines.join(), '`standby: true`')
  world.nodes = [host('n1')]
  t.match((await plan(withKey(WITH_DB, 'standby: true'))).refusals, [
    { where: 'compose.yaml:1', message: /add a second host.*invite.*leave out `standby: true`/ },
  ])
})

t.test('a refused file is advised lines that are accepted, and no flag', async (t) => {
  const { plan } = await splitSite(t)
  for (const [files, lines, line] of [
    [APP, { once: true, copies: 2 }, 'once: false'],
    [APP, { once: true, on: 'all' }, 'once: false'],
    [WITH_DB, { confirm_writes: true, domains: '[a.example.com=web:80]' }, 'standby: true'],
    ['services:\n  web: { image: nginx, environment: { A: $UNSET } }\n', {}, 'allow_unset: true'],
  ]) {
    const planWith = (all: object) =>
      plan(
        withKey(
          files,
          Object.entries(all)
            .map((each) => each.join(': '))
            .join(', ')
            .replace(/\[(.*)\]/, '["$1"]'),
        ),
      )
    const [refusal] = (await planWith(lines)).refusals
    t.notMatch(JSON.stringify(refusal), /--[a-z]/)
    t.match(`${refusal.message} ${refusal.remedy}`, `\`${line}\``)
    t.strictSame((await planWith({ ...lines, ...refusal.fixes[0].settings })).refusals, [], line)
  }
})

t.test('the advice for one domain is no line that would drop the others', async (t) => {
  const { plan } = await splitSite(t)
  const files = 'services:\n  web: { image: nginx, expose: [80, 8080] }\n'
  t.match((await plan(withKey(files, 'domains: ["a.example.com=web:80", b.example.com]'))).refusals, [
    {
      remedy: 'name a service and the port in its container: `b.example.com=web:PORT` in the list `domains:`',
    },
  ])
})

t.test('the error of a command advises a flag or a line, whichever the project uses', async (t) => {
  const { deploy, root } = await splitSite(t)
  const scaled = async () =>
    (await root('POST /api/v1/projects/shop/scale', { copies: { min: 2, max: 2 } })).json().error.message
  await deploy(withKey(APP, 'once: true'))
  t.equal(
    await scaled(),
    'a project with `once: true` has one copy; deploy it with `once: false` to have more',
  )
  await deploy(APP)
  t.equal(await scaled(), 'a project with --once has one copy; deploy it with --no-once to have more')
})

t.test('no finding advises a flag to a project whose file has the settings', async (t) => {
  const { deploy, record } = await splitSite(t)
  await deploy(withKey(APP, ''))
  const flags = settingFlags().flatMap(({ long }) => long ?? [])
  const advised = (project: object) =>
    Object.keys(PROJECT_CODES).filter((code) => {
      const { remedy } = findingAbout(project, code, { node: 'n1', seen: '' })
      return remedy.match(/--[a-z-]+/g)?.some((word) => flags.includes(word))
    })
  t.strictSame(advised(record()), [])
  t.ok(advised({ ...record(), declared: undefined }).includes('project-standby-lagging'))
  t.strictSame(findingAbout(record(), 'project-update-postponed', { node: null, seen: '' }).fixes, [
    { command: ['constellation', 'projects', 'outdated', 'shop'] },
    { settings: { auto_update: null } },
  ])
})
