import { Readable } from 'node:stream'
import t from 'tap'
import { runCli } from '../../../../../agent/run-cli.ts'
import { PLAN, scriptedAgent, shop } from '../cli/scripted.ts'

t.test('deploy asks about the port only on a terminal, and plans again after a yes', async (t) => {
  const folder = t.testdir({ 'compose.yaml': 'services: { web: { image: nginx } }' })
  const deploy = async (flags: string, typed: string, isTTY = true, plan = {}) => {
    const answer = { plan: { ...PLAN, unpublishable: [8080], ...plan }, project: shop() }
    const { address, seen } = await scriptedAgent(t, { 'PUT projects/shop': [answer] })
    const output = { isTTY, write: () => true }
    const code = await runCli(['deploy', folder, ...`--name shop --detach ${flags}`.trim().split(' ')], {
      env: { CONSTELLATION_HTTP_ADDR: address, DOCKER_CONFIG: folder },
      stdin: Object.assign(Readable.from([typed]), { isTTY }),
      stdout: output,
      stderr: output,
    })
    return [code, ...seen.map(({ body }) => JSON.parse(String(body)).domains)]
  }
  const asked = { add: ['a.example.com'] }
  const agreed = { ...asked, unpublish: true }
  t.strictSame(await deploy('--domain a.example.com', 'y\n'), [0, asked, agreed, agreed])
  const where = 'compose.yaml:3'
  t.strictSame(await deploy('--domain a.example.com', 'y\n', true, { settingsAt: where }), [0, asked, asked])
  const losing = { settingsAt: where, losses: [{ key: 'standby', where, message: 'snapshots are deleted' }] }
  t.strictSame(
    await deploy('--domain a.example.com', 'y\n', true, losing),
    [1, asked],
    'a yes accepts no loss',
  )
  t.strictSame(await deploy('--domain a.example.com', 'shop\n', true, losing), [0, asked, asked])
  t.strictSame(await deploy('--domain a.example.com', '\n'), [0, asked, asked])
  t.strictSame(await deploy('--domain a.example.com', 'y\n', false), [0, asked, asked])
  t.strictSame(await deploy('--domain a.example.com', ''), [1, asked])
  t.strictSame(await deploy('', 'y\n'), [0, undefined, undefined])
  t.strictSame(await deploy('--domain a.example.com/shop', ''), [64])
})
