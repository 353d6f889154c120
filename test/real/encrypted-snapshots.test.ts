// @long: needs the programs of age

import { execFileSync } from 'node:child_process'
import { globSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { TEST_KEY } from '../providers/sops/fixtures.ts'
import { until } from '../until.ts'
import { runCli } from './cli.ts'
import { clusterTest } from './cluster.ts'

const env = { CONSTELLATION_SNAPSHOTS_EVERY: '1s', CONSTELLATION_SNAPSHOTS_RECIPIENTS: TEST_KEY.recipient }

clusterTest('snapshots and the real age', { nodes: 1, env }, async (t, cluster) => {
  const [n1] = cluster.agents
  const [key, otherKey, saved, plain, again] = ['key', 'other', 'saved', 'plain', 'again'].map((name) =>
    join(cluster.folder, name),
  )
  const run = (program, ...args) => String(execFileSync(program, args, { stdio: 'pipe' })).trim()
  const put = (body) => n1.json('/v1/kv/colour', { method: 'PUT', body })
  const restored = async (...args) => {
    await put('overwritten')
    t.match(await runCli(n1, ['snapshot', 'restore', ...args]), { code: 0 })
    return (await n1.ask('/v1/kv/colour?raw')).text
  }
  writeFileSync(key, TEST_KEY.identity)
  run('age-keygen', '-o', otherKey)
  const other = run('age-keygen', '-y', otherKey)

  await put('green')
  await runCli(n1, ['snapshot', 'save', saved, '--recipient', TEST_KEY.recipient, '--recipient', other])
  const { ModifyIndex } = (await n1.json('/v1/kv/colour'))[0]
  const scheduled = await until(() =>
    globSync(join(n1.dataDir, 'snapshots/*.tgz.age')).find(
      (path) => Number(/Z-(\d+)-/.exec(path)[1]) >= ModifyIndex,
    ),
  )
  t.equal(await restored('--identity-file', key, scheduled), 'green', 'a scheduled snapshot')
  t.equal(await restored('--identity-file', otherKey, saved), 'green', 'with a file of age-keygen')
  for (const [identity, file] of [
    [key, scheduled],
    [key, saved],
    [otherKey, saved],
  ]) {
    run('age', '-d', '-i', identity, '-o', plain, file)
    t.equal(await restored(plain), 'green', 'age opens it')
  }
  run('age', '-r', other, '-o', again, plain)
  t.equal(await restored('--identity-file', otherKey, again), 'green', 'what age has encrypted')
  t.same(globSync(join(n1.dataDir, 'snapshots/*.tgz')), [], 'the schedule has left no plain file')
  t.match(await n1.ask('/v1/snapshot', { method: 'PUT', body: readFileSync(saved) }), {
    text: /encrypted with age/,
  })
  t.notMatch(n1.logText(), /AGE-SECRET-KEY/)
})
