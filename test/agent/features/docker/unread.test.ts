import { chmodSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import t, { type Test } from 'tap'
import { besideOthers, labelledContainers, NOT_SET } from '../../../../agent/features/docker/unread.ts'
import { EngineServer } from '../../../providers/docker/engine/engine-server.ts'
import { inspection } from '../../../providers/docker/fixtures.ts'
import { localCluster } from '../../local-cluster.ts'

async function engine(t: Test) {
  const folder = mkdtempSync(join(tmpdir(), 'cst-unread-'))
  const socket = join(folder, 'e.sock')
  const server = new EngineServer('docker 28')
  await server.listen(socket)
  t.teardown(() => server.close().then(() => rmSync(folder, { recursive: true })))
  return { server, socket }
}

t.test('running containers with labels are named, unless Docker is off on purpose', async (t) => {
  const { server, socket } = await engine(t)
  const look = (checks = [NOT_SET]) =>
    labelledContainers({ node: 'n1', checks, env: { DOCKER_HOST: `unix://${socket}` } })
  server.containers.set('a', inspection({ id: 'a', name: 'db', labels: {} }))
  server.containers.set('b', inspection({ id: 'b', name: 'old', status: 'exited' }))
  t.same(await look(), [])
  server.containers.set('c', inspection({ id: 'c', labels: { 'traefik.enable': 'true' } }))
  t.match(await look(), [{ id: 'docker-off:n1', seen: /1 container .*: "web"$/, remedy: /setup --docker/ }])
  const asked = server.requests.length
  t.same(await look([]), [])
  t.equal(server.requests.length, asked)
})

t.test('a user who may not open the socket has seen nothing wrong', async (t) => {
  const { socket } = await engine(t)
  const look = () =>
    labelledContainers({ node: 'n1', checks: [NOT_SET], env: { DOCKER_HOST: `unix://${socket}` } })
  // The first look loads modules, which the other user may be unable to read.
  await look()
  chmodSync(dirname(socket), 0o755)
  chmodSync(socket, 0)
  const user = process.geteuid()
  if (user === 0) process.seteuid(65_534)
  t.same(await look().finally(() => process.seteuid(user)), [])
})

t.test('the agent tells a default from a choice', async (t) => {
  const said = async (settings: object) => {
    const { n1 } = await localCluster(t, ['n1'], settings)
    const { checks } = await (await fetch(`http://${n1.address}/api/v1/findings`)).json()
    return checks.find(({ check }) => check === 'docker')
  }
  t.same(await said({}), NOT_SET)
  t.match(await said({ providers: { docker: false } }), { status: 'skip', message: /is off$/ })
})

t.test('a host with a socket is told if the others read Docker, and the socket stays closed', async (t) => {
  const { server, socket } = await engine(t)
  const catalog = (kind: string) => ({
    nodes: () => [{ record: { name: 'n1', services: new Map([['web', { source: { kind } }]]) } }],
  })
  t.match(besideOthers('n3', catalog('docker'), socket), [{ id: 'docker-off:n3', seen: /unlike n1/ }])
  t.same(besideOthers('n3', catalog('file'), socket), [])
  t.same(besideOthers('n3', catalog('docker'), `${socket}.none`), [])
  t.same(server.requests, [])
})
