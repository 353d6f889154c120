import t from 'tap'
import type { DocumentObject, Objects } from '../../../../providers/traefik/parts/objects.ts'
import { declaredIn } from '../../../../providers/traefik/syntax/declared.ts'
import type { JsonObject } from '../../../../providers/traefik/syntax/json.ts'
import { Settling, takesServerAway } from '../../../../providers/traefik/view/settling.ts'
import { ImmutableMap } from '../../../../runtime/immutable-map.ts'

function objectsOf(config: JsonObject): Objects {
  const objects = new Map<string, ImmutableMap<DocumentObject>>()
  for (const { section, kind, name, value } of declaredIn(config)) {
    const path = `${section}.${kind}`
    objects.set(
      path,
      (objects.get(path) ?? new ImmutableMap<DocumentObject>()).with(name, { value, text: '' }),
    )
  }
  return objects
}

/** A document with one router and the servers of one service. */
function document(rule: string, urls: readonly string[]): Objects {
  const services = { web: { loadBalancer: { servers: urls.map((url) => ({ url })) } } }
  return objectsOf({ http: { routers: { web: { rule, service: 'web' } }, services } })
}

t.test('what takes a server away, whatever else it does', (t) => {
  const before = document('a', ['1', '2'])
  t.ok(takesServerAway(before, document('a', ['1'])))
  t.ok(takesServerAway(before, document('a', [])))
  t.ok(takesServerAway(before, document('b', ['1', '3'])), 'one copy comes back while another stops')
  t.ok(takesServerAway(before, objectsOf({ http: {} })), 'with its service')
  const tcp = (address: string) =>
    objectsOf({
      tcp: { services: { db: { loadBalancer: { servers: [{ address }] } } } },
    })
  t.ok(takesServerAway(tcp('1'), tcp('2')))
  t.notOk(takesServerAway(before, before))
  t.notOk(takesServerAway(before, document('b', ['2', '1'])), 'another rule')
  t.notOk(takesServerAway(before, document('a', ['1', '2', '3'])), 'one more server')
  t.end()
})

t.test('a held poll gets a few changes in a row at once, and then one for each settling time', (t) => {
  const settling = new Settling(() => false)
  const passes = (now: number): boolean => {
    const next = { etag: String(now) }
    return settling.take(next, 1000, now, 3) === next
  }
  passes(0)
  t.same([10, 20, 30, 40, 1009].map(passes), [true, true, true, false, false])
  t.same([1010, 1020, 2010].map(passes), [true, false, true])
  t.same([9000, 9001, 9002, 9003].map(passes), [true, true, true, false], 'after a quiet time')
  t.end()
})
