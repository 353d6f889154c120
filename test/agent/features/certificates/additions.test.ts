import Fastify from 'fastify'
import t from 'tap'
import { CertificateAdditions } from '../../../../agent/features/certificates/additions.ts'
import { PollRoute } from '../../../../agent/features/traefik/poll-route.ts'
import { memoryStore } from '../../../providers/certificates/memory-store.ts'
import { makeCa } from '../../../providers/certificates/test-ca.ts'

const ca = makeCa()

/** The route of the document over a store in memory. The header `keys` says what the poller has shown. */
function polled() {
  const { store, secrets, apply } = memoryStore()
  const state = { wall: 15_000, servesAlone: false }
  const right = {
    secretStatus: ({ headers }) => headers.keys,
    refusal: ({ headers }) =>
      headers.keys === 'valid' ? null : Object.assign(new Error(), { statusCode: 403 }),
  }
  const traefikAdditions = new CertificateAdditions({
    store,
    right,
    routesFor: () => null,
    wall: () => state.wall,
  })
  const traefik = {
    reason: () => null,
    document: () => ({ body: Buffer.from('{"http":{}}'), etag: '"routes"' }),
    latest: async () => {},
    polls: { note() {} },
    settings: { uiHost: null },
    own: state,
  }
  const route = new PollRoute('n1', traefik, { traefikAdditions })
  const app = Fastify().decorate('access', { identifyByRules: () => ({ kind: 'anonymous' }) })
  app.get('/', (request, reply) => route.answer(request, reply))
  const poll = (keys: string) => app.inject({ url: '/', headers: { keys } })
  const statuses = async () =>
    (await Promise.all(['none', 'wrong', 'valid'].map(poll))).map(({ statusCode }) => statusCode)
  const add = (name: string, notBefore: number, notAfter: number) => {
    const made = ca.issue([name], { notBefore, notAfter })
    apply(store.storing(made))
    return { certFile: made.chain, keyFile: made.key }
  }
  return { secrets, state, poll, statuses, add }
}

t.test('who asks for certificates waits until they are known, but not for one that is locked', async (t) => {
  const { secrets, state, poll, statuses, add } = polled()
  t.same(await statuses(), [200, 200, 200], 'without certificates a wrong secret loses nothing')
  secrets.isKnown = false
  t.same(await statuses(), [200, 403, 503])
  state.servesAlone = true
  t.same(await statuses(), [200, 403, 200], 'after a boot a part is better than nothing')
  state.servesAlone = false
  secrets.isKnown = true
  const readable = add('a.example.com', 0, 20_000)
  t.same(await statuses(), [200, 403, 200])
  secrets.locked.add('certificate/b.example.com')
  t.same(await statuses(), [200, 403, 200])
  t.same((await poll('valid')).json(), { http: {}, tls: { certificates: [readable] } })
})

t.test('the document changes with the store and with time', async (t) => {
  const { state, poll, add } = polled()
  const tags = new Set()
  const served = async () => {
    const answer = await poll('valid')
    tags.add(answer.headers.etag)
    return answer.json().tls?.certificates
  }
  t.equal(await served(), undefined, 'Traefik refuses an empty section')
  const exact = add('a.example.com', 0, 20_000)
  t.same(await served(), [exact])
  const wildcard = add('*.example.com', 0, 30_000)
  t.same(await served(), [wildcard, exact])
  state.wall = 21_000
  t.same(await served(), [wildcard])
  t.equal(tags.size, 4)
  state.wall = 17_000
  t.same(await served(), [wildcard, exact], 'the clock was set back')
  t.match(await poll('none'), { body: '{"http":{}}', headers: { etag: '"routes"' } })
})
