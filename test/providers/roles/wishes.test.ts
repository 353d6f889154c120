import { join } from 'node:path'
import t from 'tap'
import type { ServiceInstance } from '../../../discovery/catalog/types.ts'
import { readContainer } from '../../../providers/docker/engine/container.ts'
import { withoutSecret } from '../../../providers/roles/errors.ts'
import { loginFor } from '../../../providers/roles/login.ts'
import { memberAddress } from '../../../providers/roles/replication/addresses.ts'
import { roleWishOf } from '../../../providers/roles/wish.ts'
import { service } from '../../discovery/catalog/fixtures.ts'
import { ACCESS } from './fixtures.ts'

const source = { kind: 'docker', id: 'c', name: 'db-1' } as const

t.test('replicate implies the role, and a wrong option voids it', async (t) => {
  const wish = (...tags: string[]) => roleWishOf({ tags })
  t.same(wish('constellation.replicate=Redis, dry-run,copies=5,sentinel=7'), {
    database: 'redis',
    replicate: { database: 'redis', copies: 5, isDryRun: true, sentinelPort: 7 },
    problems: [],
  })
  for (const value of [
    'mongodb,dryrun',
    'mongodb,sentinel=7',
    'redis,copies=0',
    'redis,copies=51',
    'postgresql',
    'true',
    '',
  ])
    t.match(
      wish(`constellation.replicate=${value}`),
      { database: null, replicate: null, problems: [/must be/] },
      value,
    )
  t.match(wish('constellation.replicate=redis', 'constellation.role=mongodb'), {
    replicate: null,
    problems: [/but/],
  })
})

t.test('who gets a login', async (t) => {
  const folder = t.testdir({
    outside: 'secret',
    logins: {
      db: 'c2VjcmV0==\n',
      listed: 'user=u\r\npassword= p \r\nto=db-2, 10.0.0.1:1\r\n',
      odd: 'secret\nsecret\n',
    },
  })
  const login = (name: string, more: Partial<ServiceInstance> = {}, port = 1) =>
    loginFor(join(folder, 'logins'), { name, ...more }, { host: '10.0.0.1', port })
  t.match(await login('db', { source }), { password: 'c2VjcmV0==' })
  t.match(
    await login('db'),
    { password: '', advice: /if "10.0.0.1:1" is your database, list it/ },
    'not a registration from the API',
  )
  t.match(await login('listed'), { user: 'u', password: ' p ' })
  t.match(await login('listed', {}, 2), { user: '', password: '' }, 'not another port')
  t.match(await login('listed', { source }), { password: '' }, 'not another container')
  t.match(await login('../outside', { source }), { password: '' })
  t.match(await login('none', { source }), { advice: /^write the login into .*none$/ })
  t.notMatch(JSON.stringify(await login('odd', { source })), /secret/)
  t.equal(
    withoutSecret(new Error("ERR unknown command with args:\r\n'secret'"), 'secret').message,
    "ERR unknown command with args: '***'",
  )
})

t.test('a member has an address that others reach and that stays', async (t) => {
  const endpoint = {
    name: '6379/tcp',
    protocol: 'tcp',
    containerPort: 6379,
    address: '10.0.0.1',
    port: 7000,
  } as const
  const closed = { ...endpoint, address: '', port: 0, problem: 'not published' }
  const tunnel = { containerPort: 6379, address: '198.18.0.5', port: 8513, why: 'nat' }
  const of = (
    more: Partial<ServiceInstance>,
    port = 6379,
    network = { isHost: false, chosenPorts: [] as number[] },
  ) =>
    memberAddress(service('db', more), port, {
      ...ACCESS,
      containerNetwork: () => ({ ...network, isRunning: true }),
    })
  t.equal(of({}), '10.0.0.1:6379')
  t.equal(of({ source, endpoints: [endpoint] }), '10.0.0.1:7000')
  t.equal(of({ source, endpoints: [closed], tunnels: [tunnel] }), '198.18.0.5:8513')
  t.equal(of({ source, endpoints: [] }, 26379, { isHost: true, chosenPorts: [] }), '10.0.0.1:26379')
  t.throws(() => of({ source, endpoints: [closed] }), /publish it/)
  t.throws(
    () => of({ source, endpoints: [endpoint] }, 6379, { isHost: false, chosenPorts: [6379] }),
    /at each start/,
  )
  t.throws(() => of({ address: '192.0.2.9' }), /no IP address of its node/)
})

t.test('a container tells which host ports the engine has picked', async (t) => {
  const published = (HostPort: string) => [{ HostIp: '', HostPort }]
  const container = readContainer({
    Id: 'c',
    State: { Status: 'running' },
    HostConfig: { PortBindings: { '1/tcp': published('40001'), '2/tcp': published('') } },
    NetworkSettings: { Ports: { '1/tcp': published('40001'), '2/tcp': published('40002'), '3/tcp': null } },
  })
  t.same(container.chosenPorts, [2])
})
