import t from 'tap'
import { absentAgentRemedy, refusalRemedy } from '../../../agent/cli/remedies.ts'
import { denied } from '../../../agent/http/base/permissions.ts'
import { inProcess, stubAgent } from './run.ts'

const denialOf = (kind: string): string =>
  denied({ kind, name: 'a1', may: () => false, maySome: () => false }, ['agent:read']).message
const BY_ADDRESS = { lacksSudo: false, isOnSocket: false }

t.test('sudo is advised only where it helps', async (t) => {
  const approaches = [{ ...BY_ADDRESS, lacksSudo: true }, BY_ADDRESS, { ...BY_ADDRESS, isOnSocket: true }]
  const remedies = (text: string) => approaches.map((approach) => refusalRemedy(text, approach))
  // Neither of these two denials occurs on the socket.
  t.match(remedies(denialOf('anonymous')).slice(0, 2), [/^run this with sudo$/, /^give a token(?!.*sudo)/])
  t.match(remedies("Permission denied: so it needs the agent's unix socket").slice(0, 2), [
    /^run this with sudo$/,
    /^use --ssh/,
  ])
  for (const [text, remedy] of [
    ['ACL not found', 'give a valid token'],
    [denialOf('token'), 'give a token with more rights'],
  ])
    t.strictSame(remedies(text), [
      `${remedy}, or run this with sudo and without a token`,
      remedy,
      `${remedy}, or run this without a token`,
    ])
  for (const text of [
    'token does not exist: ACL not found',
    'Permission denied: constellation/lease/ holds leases',
  ])
    t.strictSame(remedies(text).filter(Boolean), [], text)
})

t.test('a stopped agent, a host without init and a laptop each get their remedy', async (t) => {
  const systemd = { system: { 'multi-user.target.wants': { 'constellation.service': '' } } }
  const root = t.testdir({
    withKey: { etc: { constellation: { 'cluster.key': '' } } },
    enabled: { etc: { constellation: {}, systemd } },
    installed: { etc: { constellation: {} } },
    laptop: {},
  })
  t.match(absentAgentRemedy(`${root}/withKey`), /^run `sudo systemctl start/)
  t.match(absentAgentRemedy(`${root}/enabled`), /^run `sudo systemctl start/)
  t.match(absentAgentRemedy(`${root}/installed`), /^run `sudo constellation init`/)
  t.match(absentAgentRemedy(`${root}/laptop`), /^name a host with --ssh/)
})

t.test('a command prints the remedy, and then the reason', async (t) => {
  const refusals = [{ where: 'compose.yaml:3', message: 'the secret is not set', remedy: 'set the secret' }]
  const agent = await stubAgent({
    'GET /api/v1/nodes': { status: 403, body: denialOf('anonymous') },
    'POST /api/v1/projects/shop/stop': { status: 500, body: 'No cluster leader' },
    'PUT /api/v1/projects/shop': { body: JSON.stringify({ plan: { project: 'shop', notes: [], refusals } }) },
  })
  t.teardown(agent.close)
  const folder = t.testdir({ shop: { 'compose.yaml': 'services: { web: { image: nginx } }' } })
  for (const [words, err] of [
    [['members'], /^constellation: give a token.*\n {2}the agent .* 403: Permission denied.*'agent:read'\n$/],
    [['projects', 'stop', 'shop'], /^constellation: start the hosts .*\n {2}the cluster has no leader/],
    [['deploy', folder], /^constellation: name the folder of a project.*\n {2}.* has no compose\.yaml/],
    [['deploy', `${folder}/shop`], /^set the secret\n {2}compose\.yaml:3: the secret is not set\n/],
  ] as const)
    t.match(await inProcess(...words, '--http-addr', agent.address), { code: 1, out: '', err }, words[0])
})
