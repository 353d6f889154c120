import t from 'tap'

/**
 * Runs another test file with its clusters on etcd, as `TEST_ENGINE=etcd` does. The caller imports nothing else, because
 * `etcd-servers.ts` reads that variable when it is loaded.
 */
export async function runOnEtcd(load: () => Promise<unknown>): Promise<void> {
  const isRepeated = process.env.TEST_ENGINE === 'etcd'
  process.env.TEST_ENGINE = 'etcd'
  const { etcdUnavailable, IS_ON_ETCD } = await import('../etcd-servers.ts')
  if (!IS_ON_ETCD) throw new Error('etcd-servers.ts was loaded too early: the test would run on Raft')
  const skip = etcdUnavailable() || (isRepeated && 'with TEST_ENGINE=etcd the file itself runs on etcd')
  if (skip) t.pass('on etcd', { skip })
  else await load()
}
