import { besideOthers, labelledContainers, NOT_SET } from '../../../../agent/features/docker/unread.ts'
import { LocalEngine } from '../../../world/local-engine.ts'
import { SOCKET } from '../../../world/programs/docker/daemon.ts'
import { t } from '../../../world/tap.ts'
import { localCluster } from '../../local-cluster.ts'

const ROUTED = { Labels: { 'traefik.enable': 'true' } }
const look = (checks = [NOT_SET]) =>
  labelledContainers({ node: 'n1', checks, env: { DOCKER_HOST: `unix://${SOCKET}` } })

t.test('running containers with labels are named, unless Docker is off on purpose', async (t) => {
  const local = await LocalEngine.start()
  await local.run('db')
  await local.run('old', ROUTED)
  await local.end('old')
  t.same(await look(), [])
  await local.run('web', ROUTED)
  t.match(await look(), [{ id: 'docker-off:n1', seen: /1 container .*: "web"$/, remedy: /setup --docker/ }])
  local.calls.length = 0
  t.same([await look([]), local.calls], [[], []])
})

t.test('a user who may not open the socket has seen nothing wrong', async (t) => {
  const local = await LocalEngine.start()
  await local.run('web', ROUTED)
  const user = { uid: 65_534, gid: 65_534 }
  await local.host.start(['look'], async () => Number(t.same(await look(), [])), { user }).ended()
})

t.test('the agent tells a default from a choice', async (t) => {
  const said = async (settings: object) => {
    const { n1 } = await localCluster(t, ['n1'], settings)
    const { checks } = JSON.parse((await n1.ask('/api/v1/findings')).text)
    return checks.find(({ check }) => check === 'docker')
  }
  t.same(await said({}), NOT_SET)
  t.match(await said({ providers: { docker: false } }), { status: 'skip', message: /is off$/ })
})

t.test('a host with a socket is told if the others read Docker, and the socket stays closed', async (t) => {
  const { calls } = await LocalEngine.start()
  const catalog = (kind: string) => ({
    nodes: () => [{ record: { name: 'n1', services: new Map([['web', { source: { kind } }]]) } }],
  })
  t.match(besideOthers('n3', catalog('docker'), SOCKET), [{ id: 'docker-off:n3', seen: /unlike n1/ }])
  t.same(besideOthers('n3', catalog('file'), SOCKET), [])
  t.same(besideOthers('n3', catalog('docker'), `${SOCKET}.none`), [])
  t.same(calls, [])
})
