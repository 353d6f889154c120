import { setImmediate as nextTurn } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { EtcdServers, etcdUnavailable } from '../../real/etcd-servers.ts'

type Body = (t: Test) => Promise<void>

const timeout = 100_000

/** Returns a function that adds a test which needs etcd. These tests mostly wait, so some run at once. */
export function sideBySide(name: string): (sentence: string, body: Body) => void {
  const tests = new Map<string, Body>()
  void t.test(name, { skip: etcdUnavailable(), timeout }, async (t) => {
    await nextTurn()
    t.jobs = 3
    await Promise.all([...tests].map(([sentence, body]) => t.test(sentence, { timeout }, body)))
  })
  return (sentence, body) => tests.set(sentence, body)
}

/** An etcd of one member that ends with the test. */
export async function server(
  t: Test,
  options: Parameters<typeof EtcdServers.start>[0] = {},
): Promise<EtcdServers> {
  const etcd = await EtcdServers.start({ count: 1, ...options })
  t.teardown(() => etcd.close())
  return etcd
}
