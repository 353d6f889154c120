/** A request as `METHOD path` below /v1, and its body. `SESSION` stands for the id of a session of n1. */
export type Request = readonly [line: string, body?: unknown]

/** A request whose rights are compared with Consul's. */
export interface Probe {
  readonly request: Request
  /** For an answer that is filtered and not refused: what a reader finds in it. */
  readonly shows?: string
  /** What an operator sends to put back what the request has changed. */
  readonly undo?: Request
  /** The smallest of the tried rights that suffice, where they differ from Consul's. docs/security/access.md says why. */
  readonly ours?: readonly string[]
}

const HOST = { Node: 'ext', Address: '192.0.2.1' }
const SERVICE = { ID: 'db', Service: 'db' }
const CHECKS = [
  { Node: 'ext', CheckID: 'of-db', Name: 'c', ServiceID: 'db' },
  { Node: 'ext', CheckID: 'of-ext', Name: 'c', ServiceID: '' },
]
const DECLARE: Request = ['PUT catalog/register', { ...HOST, Service: SERVICE, Checks: CHECKS }]
const REGISTER: Request = [
  'PUT agent/service/register',
  { Name: 'web', Check: { CheckID: 'of-web', TTL: '1h' } },
]
const NODE_CHECK: Request = ['PUT agent/check/register', { Name: 'disk', TTL: '1h' }]

/** What is there before the probes. */
export const SET_UP: readonly Request[] = [
  DECLARE,
  REGISTER,
  NODE_CHECK,
  ['PUT kv/seen', 1],
  ['PUT event/fire/deploy'],
]

const plain = (...lines: string[]): Probe[] => lines.map((line) => ({ request: [line] }))
const showing = (shows: string, ...paths: string[]): Probe[] =>
  paths.map((path) => ({ request: [`GET ${path}`], shows }))
const onKey = (Verb: string, Key = 'k'): Request => [
  'PUT txn',
  [{ KV: { Verb, Key, Session: 'SESSION', Index: 1 } }],
]
const LOCKING = ['key:write session:write']

export const PROBES: readonly Probe[] = [
  ...plain('GET kv/seen', 'PUT kv/k', 'PUT kv/k?cas=0', 'DELETE kv/k', 'DELETE kv/k?recurse'),
  ...showing('seen', 'kv/?keys', 'kv/s?recurse'),
  ...['set', 'cas', 'delete', 'delete-cas', 'delete-tree', 'check-index', 'check-session'].map((verb) => ({
    request: onKey(verb),
  })),
  ...['get', 'get-tree'].map((verb) => ({ request: onKey(verb, 'seen'), shows: '"Key":"seen"' })),
  { request: onKey('check-not-exists'), ours: ['key:read'] },
  ...['lock', 'unlock'].map((verb) => ({ request: onKey(verb), ours: LOCKING })),
  { request: ['PUT kv/k?acquire=SESSION'], ours: LOCKING },
  { request: ['PUT kv/k?release=SESSION'], ours: LOCKING },
  ...plain('PUT session/create', 'PUT session/renew/SESSION'),
  ...showing('n1', 'session/list', 'session/node/n1', 'session/info/SESSION'),
  { request: ['PUT session/destroy/SESSION'], undo: ['PUT session/create'] },

  ...plain(
    'GET agent/self',
    'GET agent/metrics',
    'GET agent/host',

    'PUT agent/force-leave/nobody',
  ),
  ...showing('n1', 'agent/members'),
  ...showing('web', 'agent/services', 'agent/checks'),
  ...showing('disk', 'agent/checks'),
  ...plain('GET agent/service/web', 'GET agent/health/service/id/web', 'GET agent/health/service/name/web'),
  { request: REGISTER },
  { request: NODE_CHECK },
  { request: ['PUT agent/check/register', { Name: 'more', ServiceID: 'web', TTL: '1h' }] },
  ...['of-web', 'disk'].flatMap((id): Probe[] => [
    ...plain(`PUT agent/check/fail/${id}`, `PUT agent/check/warn/${id}`, `PUT agent/check/pass/${id}`),
    { request: [`PUT agent/check/update/${id}`, { Status: 'passing' }] },
    { request: [`PUT agent/check/deregister/${id}`], undo: id === 'disk' ? NODE_CHECK : REGISTER },
  ]),
  { request: ['PUT agent/service/deregister/web'], undo: REGISTER },
  ...plain('PUT agent/service/maintenance/web?enable=false', 'PUT event/fire/deploy'),
  { request: ['PUT agent/maintenance?enable=false'], ours: ['agent:write', 'node:write'] },
  ...showing('deploy', 'event/list'),

  ...showing('"ext"', 'catalog/nodes', 'catalog/node/ext', 'catalog/node-services/ext'),
  ...showing(
    '"db"',
    'catalog/services',
    'catalog/service/db',
    'catalog/node/ext',
    'catalog/node-services/ext',
  ),
  ...showing('of-db', 'health/node/ext', 'health/checks/db', 'health/service/db', 'health/state/any'),
  ...showing('of-ext', 'health/node/ext', 'health/state/any'),
  ...[
    { Address: '192.0.2.2' },
    { Service: SERVICE, SkipNodeUpdate: true },
    { Service: SERVICE, Address: '192.0.2.2' },
    { Service: SERVICE, NodeMeta: { rack: 'a' } },
    ...CHECKS.map((Check) => ({ Check, SkipNodeUpdate: true })),
  ].map((more): Probe => ({ request: ['PUT catalog/register', { ...HOST, ...more }], undo: DECLARE })),
  {
    request: ['PUT catalog/register', { ...HOST, Node: 'new', Service: SERVICE, SkipNodeUpdate: true }],
    undo: ['PUT catalog/deregister', { Node: 'new' }],
  },
  { request: ['PUT catalog/register', { ...HOST, Service: SERVICE }], ours: ['node:write service:write'] },
  ...[{ ServiceID: 'db' }, { CheckID: 'of-db' }].map(
    (more): Probe => ({
      request: ['PUT catalog/deregister', { Node: 'ext', ...more }],
      undo: DECLARE,
      ours: ['service:write'],
    }),
  ),
  ...[{}, { CheckID: 'of-ext' }].map(
    (more): Probe => ({ request: ['PUT catalog/deregister', { Node: 'ext', ...more }], undo: DECLARE }),
  ),
  ...['get', 'set', 'delete'].flatMap((Verb) =>
    [
      { Node: { Verb, Node: HOST } },
      { Service: { Verb, Node: 'ext', Service: SERVICE } },
      ...CHECKS.map((Check) => ({ Check: { Verb, Check } })),
    ].map(
      (operation): Probe => ({
        request: ['PUT txn', [operation]],
        ...(Verb === 'get' ? { shows: 'ModifyIndex' } : { undo: DECLARE }),
      }),
    ),
  ),

  ...plain('GET status/leader', 'GET status/peers', 'GET catalog/datacenters', 'GET coordinate/datacenters'),
  ...plain('GET operator/raft/configuration', 'DELETE operator/raft/peer?id=nobody', 'GET operator/keyring'),
  ...plain('GET operator/autopilot/configuration', 'GET operator/autopilot/health'),
  { request: ['PUT operator/autopilot/configuration?cas=1', {}] },
  ...['POST', 'PUT', 'DELETE'].map(
    (method): Probe => ({ request: [`${method} operator/keyring`, { Key: btoa('0'.repeat(16)) }] }),
  ),
  ...['GET snapshot', 'PUT snapshot'].map((line): Probe => ({ request: [line], ours: [] })),
  ...plain(
    'GET acl/tokens',
    'GET acl/policies',
    'GET acl/roles',
    'GET acl/token/self',
    'GET acl/replication',
  ),
  ...plain(
    'GET acl/token/00000000-0000-0000-0000-000000000002',
    'GET acl/policy/00000000-0000-0000-0000-000000000001',
  ),
  ...['token', 'policy', 'role'].map((kind): Probe => ({ request: [`PUT acl/${kind}`, {}] })),
  { request: ['PUT agent/token/default', { Token: '' }], ours: ['agent:write acl:write'] },
  // A Consul in development mode forgets its services here.
  ...plain('PUT agent/reload'),
]
