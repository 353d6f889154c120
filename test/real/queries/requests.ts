/** A request that Consul and the agent must answer alike. `{name}` stands for an id that an earlier one has `made`. */
export interface Step {
  readonly line: string
  readonly body?: unknown
  readonly made?: string
  /** One of `TOKENS`. Default: the operator. */
  readonly as?: keyof typeof TOKENS
  /** The text names Go's internals there, or says more here. So only this beginning is compared. */
  readonly begins?: string
  /** The order of the instances is compared. */
  readonly isOrdered?: true
}

const READ_NODES = 'node_prefix "" { policy = "read" }\n'
export const TOKENS = {
  nothing: 'key "x" { policy = "read" }',
  web: `${READ_NODES} service "web" { policy = "read" }`,
  db: `${READ_NODES} service "db" { policy = "read" }`,
  webOnA: 'node "a" { policy = "read" }\nservice "web" { policy = "read" }',
  reader: 'query_prefix "team-" { policy = "read" }\nquery "stored" { policy = "read" }',
  writer: 'query_prefix "team-" { policy = "write" }\nquery "team-no" { policy = "deny" }',
  all: 'query_prefix "" { policy = "write" }',
}

const NO_ID = '11111111-1111-1111-1111-111111111111'
const PREFIX_MATCH = { Type: 'name_prefix_match' }
const WEB = { Service: 'web' }
const DENIED = 'Permission denied'
/** So that the linter does not take a placeholder for a mistake. */
const $ = (expression: string): string => `$\{${expression}}`

function instance(Node: string, Address: string, Status: string, service: object, zone: string): Step {
  const Service = { ID: 'it', Port: 80, ...WEB, ...service }
  const Check = { Node, CheckID: `of-${Node}`, Name: 'c', ServiceID: 'it', Status }
  return { line: 'PUT catalog/register', body: { Node, Address, NodeMeta: { zone }, Service, Check } }
}
const post = (body: object, more: Partial<Step> = {}): Step => ({ line: 'POST query', body, ...more })
const run = (name: string, more: Partial<Step> = {}): Step => ({ line: `GET query/${name}/execute`, ...more })
const explain = (name: string, more: Partial<Step> = {}): Step => ({
  line: `GET query/${name}/explain`,
  ...more,
})
const tried = (Name: string, service: object, more: object = {}): Step[] => [
  post({ Name, Service: { ...WEB, ...service }, ...more }, { made: Name }),
  { line: `GET query/{${Name}}` },
  run(Name),
]

export const STEPS: readonly Step[] = [
  instance('a', '192.0.2.1', 'passing', { Tags: ['Blue', 'v1'], Meta: { tier: 'gold' } }, 'east'),
  instance('b', '192.0.2.2', 'warning', { Tags: ['blue'], Address: '192.0.2.22' }, 'west'),
  instance('c', '192.0.2.3', 'critical', { Tags: ['green'] }, 'east'),
  instance('d', '192.0.2.4', 'passing', { Tags: ['green'], Address: '2001:db8::4' }, 'west'),
  instance('e', '192.0.2.5', 'passing', { Service: 'db', Port: 5432 }, 'east'),
  { line: 'GET query' },

  ...tried('Plain', {}, { DNS: { TTL: '1m30.5s' } }),
  ...tried('passing', { OnlyPassing: true }),
  ...tried('ignoring', { OnlyPassing: true, IgnoreCheckIDs: ['of-c'] }),
  ...tried('tags', { Tags: ['BLUE', '!v1'] }),
  ...tried('empty', { Tags: [], NodeMeta: {}, Failover: { Datacenters: [] } }),
  ...tried('zone', { NodeMeta: { zone: 'east' } }),
  ...tried('tier', { ServiceMeta: { tier: 'gold' } }),
  ...tried('gone', { Service: 'none', Failover: { NearestN: 2, Datacenters: ['dc2'] } }),
  ...tried('mesh', { Connect: true }),
  ...tried('with.dots', { Service: 'DB' }),
  ...tried('a/b', {}),
  ...['pLAIN', '{Plain}', 'unknown', NO_ID].flatMap((name) => [run(name), explain(name)]),
  post({ name: 'near', service: { service: 'web', near: 'b' } }),
  { line: 'GET query/near/execute?limit=1', isOrdered: true },
  { line: 'GET query/near/execute?limit=1&near=d', isOrdered: true },
  { line: 'GET query/near/execute?limit=-1&near=nobody&stale' },
  { line: 'GET query/near/execute?connect=true&consistent' },
  { line: 'GET query/near/execute?limit=x', begins: 'Bad limit: ' },
  { line: 'GET query/near/execute?connect=x', begins: "Error parsing 'connect' value: " },
  { line: 'GET query/near/execute?dc=dc2' },
  { line: 'PUT query/near/execute' },
  { line: 'POST query/near' },
  { line: 'PUT query' },

  post({ Name: 'plain', Service: WEB }),
  post({ Name: '{Plain}', Service: WEB }),
  post({ ID: NO_ID, Name: 'x', Service: WEB }),
  post({ Service: WEB }),
  post({ Name: 'x' }),
  post({ Name: 'x', Token: '<hidden>', Service: WEB }),
  post({ Name: 'x', Session: NO_ID, Service: WEB }),
  post({ Name: 'x', Service: { ...WEB, Failover: { NearestN: -1 } } }),
  post({ Name: 'x', Service: { ...WEB, NodeMeta: { 'a b': 'c' } } }),
  post({ Name: 'x', Service: WEB, DNS: { TTL: '-1s' } }),
  post(
    { Name: 'x', Service: WEB, DNS: { TTL: 'x' } },
    { begins: "Invalid prepared query: Bad DNS TTL 'x': " },
  ),
  post({ Name: 1 }, { begins: 'Request decode failed: ' }),
  post({ Name: 'x', Service: WEB, Template: { Type: 'other' } }),
  post({ Name: 'x', Service: WEB, Template: { ...PREFIX_MATCH, Regexp: '(' } }),
  post(
    { Name: 'x', Service: { Service: $('x') }, Template: PREFIX_MATCH },
    { begins: `failed compiling template: Bad evaluation for '${$('x')}' in Service.Service: ` },
  ),
  post(
    { Name: 'x', Service: { ...WEB, Tags: [$('a').slice(0, -1)] }, Template: PREFIX_MATCH },
    { begins: `failed compiling template: Bad format '${$('a').slice(0, -1)}' in Service.Tags[0]: ` },
  ),

  { line: 'PUT query/{tier}', body: { ID: 'ignored', Name: 'renamed', Service: { Service: 'db' } } },
  ...[run('tier'), run('renamed'), explain('{tier}')],
  { line: 'PUT query/{tier}', body: { Name: 'zone', Service: WEB } },
  { line: 'DELETE query/{tier}' },
  ...['GET', 'DELETE'].map((method) => ({ line: `${method} query/{tier}` })),
  { line: 'PUT query/{tier}', body: { Name: 'tier', Service: WEB } },

  post({ Name: 'geo-', Template: PREFIX_MATCH, Service: { Service: $('name.suffix') } }, { made: 'geo' }),
  post({
    Name: 'geo-web-',
    Template: { ...PREFIX_MATCH, Regexp: '^geo-(.*?)-([^-]*)(-x)?$', RemoveEmptyTags: true },
    Service: {
      Service: $('match(1)'),
      Tags: [$(' match(2) '), $('match(3)'), $('match(9)'), $('match(-1)'), $('agent.segment')],
      Failover: { Datacenters: [`${$('name.prefix')}|${$('name.full')}|$${$('name.full')}|a$b$$c`] },
    },
  }),
  post({ Name: 'geo-static', Service: WEB }),
  post({ Name: 'in-', Template: PREFIX_MATCH, Service: { ...WEB, NodeMeta: { zone: $('name.suffix') } } }),
  ...[
    'geo-db',
    'GEO-db',
    'geo-',
    'geo-web-blue',
    'geo-web-',
    'geo-web-a-b-c',
    'geo-static',
    'geo-statics',
    'in-west',
    '{geo}',
  ].flatMap((name) => [run(name), explain(name)]),

  ...['release', 'delete'].flatMap((Behavior): Step[] => [
    { line: 'PUT session/create', body: { Behavior }, made: 's1' },
    { line: 'PUT session/create', body: { Behavior }, made: 's2' },
    post({ Session: '{s1}', Service: WEB }, { made: 'nameless' }),
    post({ Name: 'moved', Session: '{s1}', Service: WEB }, { made: 'moved' }),
    post({ Name: 'freed', Session: '{s1}', Service: WEB }, { made: 'freed' }),
    { line: 'PUT query/{moved}', body: { Name: 'moved', Session: '{s2}', Service: WEB } },
    { line: 'PUT query/{freed}', body: { Name: 'freed', Service: WEB } },
    { line: 'GET query/{nameless}', as: 'nothing' },
    run('{nameless}', { as: 'web' }),
    explain('{nameless}', { as: 'all', begins: DENIED }),
    { line: 'GET query', as: 'all' },
    { line: 'GET query' },
    { line: 'PUT session/destroy/{s1}' },
    ...['{nameless}', 'moved', 'freed'].map((name) => run(name)),
    { line: 'PUT session/destroy/{s2}' },
    run('moved'),
    { line: 'DELETE query/{freed}' },
  ]),

  post({ Name: 'stored', Token: '{db}', Service: { Service: 'db' } }, { made: 'stored' }),
  post({ Name: 'narrow', Token: '{db}', Service: WEB }),
  post({ Name: 'revoked', Token: NO_ID, Service: WEB }),
  run('revoked', { begins: 'ACL not found' }),
  ...(['nothing', 'web', 'webOnA', 'db'] as const).flatMap((as) =>
    ['plain', 'stored', 'narrow', 'geo-db'].map((name) => run(name, { as })),
  ),
  ...[{ line: 'GET query/{stored}' }, explain('stored')].flatMap((step): Step[] => [
    step,
    { ...step, as: 'reader' },
    { ...step, as: 'all' },
    { ...step, as: 'db', begins: DENIED },
  ]),
  post({ Name: 'team-a', Service: WEB }, { as: 'writer', made: 'team' }),
  post({ Name: 'team-b', Service: WEB }, { as: 'reader', begins: DENIED }),
  ...['team-no', 'other', ''].map((Name) =>
    post({ Name, Template: PREFIX_MATCH, Service: WEB }, { as: 'writer', begins: DENIED }),
  ),
  { line: 'PUT query/{team}', body: { Name: 'other', Service: WEB }, as: 'writer', begins: DENIED },
  { line: 'PUT query/{Plain}', body: { Name: 'team-c', Service: WEB }, as: 'writer', begins: DENIED },
  { line: 'DELETE query/{Plain}', as: 'writer', begins: DENIED },
  ...(['nothing', 'reader', 'all'] as const).map((as) => ({ line: 'GET query', as })),
  { line: 'DELETE query/{team}', as: 'writer' },
]

/** Names below `consul`, which are asked after `STEPS`. */
export const NAMES = [
  ...['plain', 'PASSING', 'ignoring', 'tags', 'gone', 'with.dots', '{Plain}', 'unknown', 'x.plain'],
  ...['geo-db', 'GEO-db', 'geo-web-blue', '{geo}', 'stored', 'narrow', 'revoked'],
]
  .map((name) => `${name}.query`)
  .concat('plain.query.dc1')

export const CATCH_ALL: readonly Step[] = [
  post({ Template: PREFIX_MATCH, Service: { Service: $('name.full') } }, { as: 'all' }),
  post({ Template: PREFIX_MATCH, Service: WEB }),
  ...['db', 'geo-web', 'zone', NO_ID].flatMap((name) => [run(name), explain(name)]),
  explain('db', { as: 'reader', begins: DENIED }),
]
