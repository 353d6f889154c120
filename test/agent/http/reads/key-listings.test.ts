import t from 'tap'
import { KeyListings } from '../../../../agent/http/reads/key-listings.ts'
import { kvJson } from '../../../../agent/http/reads/kv-entry.ts'
import { ANYBODY } from '../../../../agent/security/access/caller.ts'
import { set } from '../../../consensus/cluster.ts'
import { harness } from '../harness.ts'

const { app, consensus } = harness()
t.teardown(() => app.close())
for (let i = 0; i < 40; i++) await consensus.propose(set(`${i < 30 ? 'a' : 'b'}/${i}`, 'x'.repeat(30_000)))

t.test('a list that is rendered in slices has the bytes of one that is rendered at once', async (t) => {
  const body = async (query: string) => (await app.inject(`/v1/kv/?${query}`)).body
  const all = consensus.kvList('').map(kvJson)
  t.ok((await body('recurse')) === JSON.stringify(all))
  t.ok((await body('recurse&pretty')) === JSON.stringify(all, null, 4))
  t.equal(await body('keys'), JSON.stringify(all.map(({ Key }) => Key)))
  t.equal(await body('keys&separator=/'), '["a/","b/"]')
})

t.test('a list is rendered once for all clients, and not for those who are gone', async (t) => {
  const listings = new KeyListings()
  let rendered = 0
  const render = (entries: readonly unknown[]) => {
    rendered += entries.length
    return '[]'
  }
  const ask = (signal = new AbortController().signal) =>
    listings.body(listings.of(consensus.state, '', { name: 'counted', render }, ANYBODY), signal)
  await t.rejects(ask(AbortSignal.abort()), { code: 'HTTP_CLIENT_GONE' })
  t.equal(rendered, 0)
  await Promise.all([t.rejects(ask(AbortSignal.abort()), { code: 'HTTP_CLIENT_GONE' }), ask(), ask(), ask()])
  t.equal(rendered, 40)
  await consensus.propose(set('c', ''))
  await ask()
  t.equal(rendered, 81, 'and again after a write')
})
