import t from 'tap'
import { ApiClient, type ApiRequest } from '../../../../agent/cli/api-client.ts'
import { Completeness } from '../../../../agent/features/templates/api/completeness.ts'
import { DATA_PATH, type TemplateDependency } from '../../../../agent/features/templates/data.ts'
import { TemplateReader } from '../../../../agent/features/templates/reader.ts'
import { safety } from '../../../safety.ts'
import { parse, service, valueIn, type World } from './fixtures.ts'

const { signal } = new AbortController()

/** A reader whose agent has `world`, and refuses all that is named `hidden`. */
function reading(world: World, showsSecrets = true) {
  const asked: string[][] = []
  const api = new ApiClient('127.0.0.1:1', 'test')
  api.send = async (path: string, { json }: ApiRequest = {}) => {
    const { needs = [] } = (json ?? {}) as { needs?: TemplateDependency[] }
    asked.push(path === DATA_PATH ? needs.map(({ kind, name }) => `${kind} ${name}`) : [path])
    const answer = needs.map(({ kind, name, digest }) => {
      const reading =
        name === 'hidden' ? { refused: 'Permission denied' } : { value: valueIn(world, kind, name) }
      return JSON.stringify(reading) === digest ? null : { digest: JSON.stringify(reading), reading }
    })
    const body =
      path === DATA_PATH ? JSON.stringify(answer) : (world.secrets?.[path.split('/').at(-1) ?? ''] ?? '')
    return { status: 200, body: Buffer.from(body), index: 0, indexText: '', deniesByDefault: false }
  }
  const reader = new TemplateReader(api, { showsSecrets })
  return { reader, asked, render: (source: string) => reader.render(parse(source), signal) }
}

t.test('it reads what the template uses, and drops what it no longer does', async (t) => {
  const keys = { which: 'a' }
  const { reader, asked, render } = reading({ keys, services: [service('a', {}), service('b', { port: 2 })] })
  const source =
    '{% if keys.which %}{{ services[keys.which].instances[0].port }}{% else %}{{ keys.hidden }}{% endif %}'
  t.strictSame(await render(source), { text: '80', hasSecret: false })
  t.equal(await reader.refresh(0, signal), false)
  t.strictSame(asked.at(-1), ['key which', 'service a'])
  keys.which = 'b'
  t.equal(await reader.refresh(0, signal), true)
  t.equal((await render(source)).text, '2')
  t.strictSame(asked.at(-1), ['key which', 'service b'])
  await t.rejects(
    render('\n{{ keys.hidden | default: 1 }}'),
    /^t.liquid:2:4: Permission denied/,
    safety('a refusal is no missing key'),
  )
})

t.test('a thousand services that are named one by one take two requests', async (t) => {
  const services = Array.from({ length: 1000 }, (_, i) => service(`s${i}`, { port: i + 1 }))
  const { asked, render } = reading({ services })
  const { text } = await render(
    '{% for s in services %}{{ services[s.name].instances.first.port | plus: 0 }} {% endfor %}',
  )
  t.equal(text, services.map((_, i) => `${i + 1} `).join(''))
  t.equal(asked.length, 2)
})

t.test('names that come from many keys take two as well', async (t) => {
  const keys = Object.fromEntries(Array.from({ length: 100 }, (_, i) => [i, 'a']))
  const { asked, render } = reading({ keys, services: [service('a', { port: 1 })] })
  const { text } = await render(
    '{% for i in (0..99) %}{% assign name = keys[i] %}{{ services[name].instances[0].port }}{% endfor %}',
  )
  t.strictSame([text, asked.length], ['1'.repeat(100), 2])
})

t.test('the value of a secret is fetched when it changes, and is in no error and no dry run', async (t) => {
  const secrets = { pw: 'Hunter2 x', unused: 'no' }
  const { reader, asked, render } = reading({ secrets })
  const source = '{{ secrets.pw | json }}{% unless this_node %}{{ secrets.unused }}{% endunless %}'
  t.strictSame(await render(source), { text: '"Hunter2 x"', hasSecret: true })
  await reader.refresh(0, signal)
  await render(source)
  t.strictSame(
    asked.flat().filter((each) => each.startsWith('/')),
    ['/api/v1/secret-values/pw'],
  )
  secrets.pw = 'Hunter2 xy'
  await reader.refresh(0, signal)
  t.equal((await render(source)).text, '"Hunter2 xy"')
  for (const failing of [
    '{{ secrets.pw }}',
    '{{ keys[secrets.pw] }}',
    '{% assign a = secrets.pw | upcase %}{{ this_node[a] }}',
    '{% assign a = secrets.pw | base64_encode %}{% if secrets.pw contains "2" %}{{ nodes[a].name }}{% endif %}',
    '{% assign a = "1 | " | append: secrets.pw %}{{ nodes | where_exp: "n", a }}',
  ]) {
    const message = await render(failing).then(() => 'Hunter2', String)
    t.notMatch(message, /hunter|SHVudGVy/i, safety(failing))
  }
  const dry = reading({ secrets }, false)
  t.equal((await dry.render('{{ secrets.pw | upcase }}')).text, 'SECRET-PW')
  t.strictSame(dry.asked, [['secret pw']])
})

t.test('an agent answers only once it knows all, and from then on without a leader', async (t) => {
  const readiness = { caughtUpIndex: null as number | null, isStopping: false }
  const known = new Set<string>()
  const catalog = { synced: false, node: (name: string) => known.has(name) }
  const members = [
    { name: 'n2', status: 'alive' },
    { name: 'n3', status: 'failed' },
  ]
  const progress = { readiness, catalog, membership: { members: () => members }, clock: { now: () => 0 } }
  const completeness = new Completeness(progress as unknown as ConstructorParameters<typeof Completeness>[0])
  t.throws(() => completeness.demand(), /not caught up/)
  readiness.caughtUpIndex = 5
  t.throws(() => completeness.demand(), /not heard from the others/)
  catalog.synced = true
  t.throws(() => completeness.demand(), /which services n2 has/)
  known.add('n2')
  t.doesNotThrow(() => completeness.demand())
  members.push({ name: 'n4', status: 'alive' })
  t.doesNotThrow(() => completeness.demand())
  readiness.isStopping = true
  t.throws(() => completeness.demand(), /stopping/)
})
