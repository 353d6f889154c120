import t from 'tap'
import { translate } from '../../../../providers/docker/catalog/translate.ts'
import { readContainer } from '../../../../providers/docker/engine/container.ts'
import { container, inspection, OPTIONS } from '../fixtures.ts'

function read(labels: Record<string, string>) {
  const ports = { '81/tcp': [':8081'], '443/tcp': [':8443'] }
  const made = translate(container({ labels, ports }), { ...OPTIONS, exposeByDefault: true })
  return {
    ...made,
    ports: made.service?.endpoints?.map(({ containerPort }) => containerPort),
    named: made.problems.map(({ about }) => about),
  }
}

t.test('what asks to be ignored stays out', async (t) => {
  t.has(read({ SERVICE_IGNORE: 'yes' }), {
    service: null,
    reason: 'its labels say so: SERVICE_IGNORE is set',
  })
  t.equal(read({ SERVICE_81_IGNORE: '1', SERVICE_443_IGNORE: '1' }).service, null)
  t.same(read({ SERVICE_81_IGNORE: '1' }).ports, [443])
  t.same(read({ SERVICE_IGNORE: '' }).ports, [81, 443])
})

t.test('the port with a name is the service, with its tags and its check', async (t) => {
  const made = read({
    SERVICE_NAME: 'all',
    SERVICE_TAGS: 'a,b',
    SERVICE_443_NAME: 'shop',
    SERVICE_443_CHECK_HTTPS: '/up',
    SERVICE_CHECK_INTERVAL: '3s',
    SERVICE_CHECK_TIMEOUT: '2s',
  })
  t.has(made.service, { name: 'shop', port: 8443, tags: ['a', 'b'] })
  t.has(made.probe, {
    scheme: 'https',
    target: '/up',
    intervalMs: 3000,
    timeoutMs: 2000,
    place: { port: 8443 },
  })
  t.same(made.named, [])
  t.has(read({ SERVICE_81_CHECK_TCP: 'true' }).probe, { kind: 'tcp', place: { port: 8081 } })
})

t.test('every label that does not count is named', async (t) => {
  const keys = ['443_NAME', '99_TAGS', 'ID', 'CHECK_SCRIPT', 'CHECK_TTL', 'CHECK_HTTP', 'REGION']
  for (const label of keys.map((key) => `SERVICE_${key}`)) {
    const { service, named, probe } = read({ SERVICE_81_NAME: 'shop', [label]: 'x' })
    t.same([service?.name, named, probe], ['shop', [label], null], label)
  }
})

t.test('our labels and the routes of Traefik take precedence', async (t) => {
  const theirs = { SERVICE_IGNORE: '1', SERVICE_81_IGNORE: '1', SERVICE_443_NAME: 'shop' }
  for (const ours of [
    { 'traefik.enable': 'true' },
    { 'constellation.enable': 'true', 'constellation.port': '81' },
  ]) {
    const { ports, named } = read({ ...theirs, ...ours })
    t.same([ports, named], [[81, 443], Object.keys(theirs)])
  }
  const { probe, named } = read({ 'constellation.check.tcp': 'true', SERVICE_CHECK_HTTP: '/' })
  t.same([probe?.kind, named], ['tcp', ['SERVICE_CHECK_HTTP']])
})

t.test('its environment variables are named, and their values are not kept', async (t) => {
  const Env = [
    'SERVICE_80_NAME=hunter2',
    'SERVICE_IGNORE=1',
    'SERVICE_TAGS=a',
    'SERVICE_ID=',
    'SERVICE_TOKEN=x',
  ]
  const found = readContainer({ ...inspection(), Config: { Env, Labels: { SERVICE_TAGS: 'a' } } })
  const made = translate(found, { ...OPTIONS, exposeByDefault: true })
  t.same(
    made.problems.map(({ about }) => about),
    ['SERVICE_80_NAME', 'SERVICE_IGNORE'],
  )
  t.notMatch(JSON.stringify(made), /hunter2|TOKEN/)
})
