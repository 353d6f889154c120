import t from 'tap'
import { readImage } from '../../../../providers/projects/images/local-image.ts'
import { authOf, readFailure } from '../../../../providers/projects/images/registry-answer.ts'
import { type ImageName, ourTag, parseName } from '../../../../providers/projects/model/image-names.ts'

const DIGEST = `sha256:${'ab'.repeat(32)}`
const LOGIN = { registry: 'ghcr.io', username: 'ada', password: 'sesame' }

t.test('names are read as Docker reads them', async (t) => {
  for (const [name, ...parts] of [
    ['nginx', 'docker.io', 'library/nginx', 'latest', null],
    ['localhost:5000', 'docker.io', 'library/localhost', '5000', null],
    ['index.docker.io/ada/shop:1.2-rc_1', 'docker.io', 'ada/shop', '1.2-rc_1', null],
    ['localhost/shop', 'localhost', 'shop', 'latest', null],
    ['[::1]:5000/a/b__c', '[::1]:5000', 'a/b__c', 'latest', null],
    [`nas:5000/shop@${DIGEST}`, 'nas:5000', 'shop', null, DIGEST],
    [`ghcr.io/a/b/c:1@${DIGEST}`, 'ghcr.io', 'a/b/c', '1', DIGEST],
  ] as const) {
    const parsed = parseName(name) as ImageName
    t.strictSame(Object.values(parsed), parts, name)
    t.equal(parseName(ourTag(parsed, DIGEST))?.registry, 'constellation.invalid')
  }
  for (const name of [
    '',
    'Nginx',
    'a b',
    'a/../b',
    '../b',
    'a?x=1',
    'a:',
    'a@sha256:1',
    'a//b',
    'a\n',
    'a'.repeat(600),
  ])
    t.equal(parseName(name), null, JSON.stringify(name.slice(0, 20)))
})

t.test('the content of an image does not depend on the engine that describes it', async (t) => {
  const base = { Os: 'linux', Architecture: 'amd64', RootFS: { Layers: [DIGEST] } }
  const contentOf = (Config: object, more = {}) => readImage({ ...base, Config, ...more }).content
  const terse = { Cmd: ['x'], Labels: { a: '', b: '2' }, Healthcheck: { Test: ['NONE'] } }
  const wordy = {
    ...{ Hostname: 'f00', Image: DIGEST, User: '', Env: null, Entrypoint: [], Volumes: {}, Cmd: ['x'] },
    ...{ Labels: { b: '2', a: '' }, Healthcheck: { Interval: 0, Test: ['NONE'] } },
  }
  t.equal(contentOf(wordy, { Id: 'other', Created: '2020-01-01T00:00:00Z' }), contentOf(terse))
  for (const change of [{ Cmd: ['y'] }, { Labels: { b: '2' } }, { Volumes: { '/data': {} } }, { User: '1' }])
    t.not(contentOf({ ...terse, ...change }), contentOf(terse), JSON.stringify(change))
  t.not(contentOf(terse, { RootFS: { Layers: [] } }), contentOf(terse))
  t.not(contentOf(terse, { Architecture: 'arm64' }), contentOf(terse))
})

t.test('what engines say about registries', async (t) => {
  for (const [message, kind] of [
    [
      'errors:\ndenied: requested access to the resource is denied\nunauthorized: authentication required\n',
      'denied',
    ],
    ['Head "https://ghcr.io/v2/a/b/manifests/1": denied', 'denied'],
    [
      'Head "https://registry-1.docker.io/v2/a/b/manifests/1": unauthorized: incorrect username or password',
      'wrong-login',
    ],
    ['manifest unknown: manifest unknown', 'missing'],
    ['toomanyrequests: You have reached your pull rate limit', 'unreachable'],
    ['Get "https://nas/v2/": dial tcp 10.0.0.1:443: connect: permission denied', 'unreachable'],
    ['received unexpected HTTP status: 503 Service Unavailable', 'unreachable'],
    ['Not Found', 'unreachable'],
  ] as const)
    t.equal(readFailure(message, LOGIN).kind, kind, JSON.stringify(message))
  t.match(readFailure('bad\u001b[2J\nsesame', LOGIN), { reason: /^bad \[2J …$/ })
  t.strictSame(authOf({ ...LOGIN, username: '<token>' }), {
    serveraddress: 'ghcr.io',
    identitytoken: 'sesame',
  })
})
