import { randomUUID } from 'node:crypto'
import { Socket } from 'node:net'
import t from 'tap'
import { clientOf, closedServer, openServer, rules } from './fixtures.ts'

const BUILT_IN = '00000000-0000-0000-0000-00000000000'

t.test('bootstrap works once, where access control is required', async (t) => {
  const { app, anonymous, membership } = await openServer(t, {}, { isRequired: true })
  t.equal((await anonymous('PUT /v1/acl/token?prepare')).statusCode, 403)
  const secret = randomUUID()
  const [first, second] = await Promise.all(
    [1, 2].map(() => anonymous('PUT /v1/acl/bootstrap', { BootstrapSecret: secret })),
  )
  t.match(first?.json(), {
    ID: secret,
    SecretID: secret,
    Policies: [{ ID: `${BUILT_IN}1`, Name: 'global-management' }],
  })
  t.match(second, { statusCode: 403, body: /ACL bootstrap no longer allowed \(reset index: \d+\)/ })
  membership.set('n1', { meta: { acl: '8!' } })
  t.match(await clientOf(app, secret)('PUT /api/v1/access/disable'), {
    statusCode: 409,
    body: 'access.required is set on n1',
  })
})

t.test('enable names the nodes that could not follow', async (t) => {
  const { anonymous, membership, access } = await openServer(t)
  membership.set('old')
  membership.set('gone', { status: 'left' })
  membership.set('peer-2', { status: 'left', meta: {} })
  membership.reap('peer-9')
  t.match(await anonymous('PUT /api/v1/access/enable'), {
    statusCode: 409,
    body: 'everybody: peer-2, old, peer-9 (not heard',
  })
  t.equal(access.directory.entries.size, 0)
})

t.test('the life of a policy, a role and a token', async (t) => {
  const { app, operator, access } = await closedServer(t)
  const json = async (line: string, body?: unknown) => (await operator(line, body)).json()
  const policy = await json('PUT /v1/acl/policy', { Name: 'team/web', Rules: rules('key a write') })
  await json('PUT /v1/acl/policy', { Name: 'far', Rules: rules('key b write'), Datacenters: ['dc2'] })
  const role = await json('PUT /v1/acl/role', {
    Name: 'web',
    Policies: [{ Name: 'team/web' }, { Name: 'far' }],
  })
  const token = await json('PUT /v1/acl/token', {
    Roles: [{ Name: 'web' }],
    ServiceIdentities: [{ ServiceName: 'web' }],
    ExpirationTTL: 3600e9,
  })
  const path = `/v1/acl/token/${token.AccessorID}`
  const hidden = { ...token, SecretID: '<hidden>' }
  const user = clientOf(app, token.SecretID)
  t.same(await json('GET /v1/acl/policy/name/team/web'), policy)
  t.same(await json(`GET /v1/acl/roles?policy=${policy.ID}`), [role])
  t.same(await json(`GET /v1/acl/tokens?role=${role.ID}`), [hidden])
  t.same((await json(`GET ${path}?expanded=true`)).ExpandedRoles, [role])
  t.same((await user('GET /v1/acl/token/self')).json(), token)
  t.equal(Date.parse(token.ExpirationTime) - Date.parse(token.CreateTime), 3_600_000)
  t.notMatch(JSON.stringify([...access.directory.entries]), token.SecretID)
  t.match(await json(`PUT ${path}`, { ...hidden, Description: 'new' }), {
    Description: 'new',
    CreateIndex: token.CreateIndex,
  })

  const socket = new Socket()
  access.vouch(socket, { name: 'cert:web', roles: ['web', 'unknown'] })
  const rights = (secret: string | null) => {
    const { may } = access.identify(secret, socket)
    return [may('key:write', 'a'), may('key:write', 'b'), may('service:write', 'web')]
  }
  const twin = await json(`PUT ${path}/clone`)
  t.equal(twin.ExpirationTime, token.ExpirationTime)
  t.same(
    [rights(twin.SecretID), rights(null), rights(twin.AccessorID)],
    [
      [true, false, true],
      [true, false, false],
      [false, false, false],
    ],
  )
  await operator('PUT /v1/agent/token/default', { Token: token.SecretID })
  t.equal((await clientOf(app, null)('PUT /v1/kv/a')).statusCode, 200)
  t.equal(await json(`DELETE /v1/acl/policy/${policy.ID}`), true)
  await json('PUT /v1/acl/policy', { Name: policy.Name, Rules: policy.Rules })
  t.same(rights(twin.SecretID), [false, false, true], 'a new policy of the same name is another one')
  t.equal(await json(`DELETE ${path}`), true)
  t.match(await operator(`GET ${path}`), { statusCode: 403, body: 'ACL not found' })
})

t.test('what is refused changes nothing', async (t) => {
  const { operator, access, secret } = await closedServer(t)
  const { AccessorID } = (await operator('GET /v1/acl/token/self')).json()
  const before = access.directory
  for (const [line, payload, statusCode, body] of [
    ['PUT policy', {}, 400, 'no Name is set'],
    ['PUT policy', { Name: 'a b' }, 400, 'invalid Name'],
    ['PUT policy', { Name: 'Global-Management' }, 400, 'already exists'],
    ['PUT policy', { Name: 'a', Rules: 'key' }, 400, 'Failed to parse ACL rules'],
    [`PUT policy/${BUILT_IN}1`, { Name: 'a' }, 400, 'not permitted'],
    [`DELETE policy/${BUILT_IN}1`, undefined, 400, 'not permitted'],
    ['PUT role/x', { Name: 'a' }, 404, 'Cannot find role'],
    ['GET policy/name/x', undefined, 404, 'ACL not found'],
    ['PUT token', { Policies: [{ Name: 'x' }] }, 400, 'No such ACL policy with name "x"'],
    ['PUT token', { SecretID: 'short' }, 400, 'not a valid UUID'],
    ['PUT token', { SecretID: secret }, 400, 'SecretID is already in use'],
    ['PUT token', { AccessorID }, 400, 'AccessorID is already in use'],
    ['PUT token', { ExpirationTTL: 60 }, 400, 'from a second'],
    ['PUT token', { ExpirationTime: 'soon' }, 400, 'must be a time'],
    [`PUT token/${AccessorID}`, { SecretID: randomUUID() }, 400, 'not permitted'],
    [`PUT token/${AccessorID}`, { ExpirationTTL: '1h' }, 400, 'Cannot change expiration'],
    [`DELETE token/${AccessorID}`, undefined, 400, 'not permitted'],
    [`DELETE token/${BUILT_IN}2`, undefined, 400, 'not permitted'],
    ['DELETE token/x', undefined, 404, 'Cannot find token to delete'],
    ['PUT create', {}, 404, 'Invalid URL path'],
  ] as const) {
    t.match(await operator(line.replace(' ', ' /v1/acl/'), payload), { statusCode, body }, `${line}: ${body}`)
  }
  t.equal(access.directory, before)
})

t.test('changes through two nodes at once follow one another', async (t) => {
  const { operator, consensus, secret } = await closedServer(t)
  const other = clientOf((await openServer(t, { consensus })).app, secret)
  const names = Array.from({ length: 10 }, (_, i) => `p${i}`)
  const answers = await Promise.all(
    names.flatMap((Name) => [operator, other].map((each) => each('PUT /v1/acl/policy', { Name }))),
  )
  t.same(
    answers.flatMap((answer) => (answer.statusCode === 200 ? answer.json().Name : [])),
    names,
  )
})
