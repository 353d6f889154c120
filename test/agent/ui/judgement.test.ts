import t from 'tap'
import { outageTexts } from '../../../agent/findings/outages.ts'
import { checkFindings } from '../../../agent/findings/rules/services.ts'
import { ServiceTexts } from '../../../agent/ui/overview/service-texts.ts'
import { judgeHosts } from '../../../agent/ui/page/data/hosts.ts'
import { judgeServices, subjectOf } from '../../../agent/ui/page/data/services.ts'
import { verdictOf } from '../../../agent/ui/page/data/verdict.ts'
import { atOnce } from '../../../runtime/steps.ts'
import { finding } from '../tables.ts'
import { failing, routed, scene } from './scene.ts'

const { catalog, traefik, membership, run } = scene(3)
const texts = () => atOnce(new ServiceTexts().update(catalog.byService(), traefik.current().parts))
const rows = (findings = []) =>
  judgeServices(
    [...texts()].map(([, text]) => JSON.parse(text)),
    findings,
  )
const RULE = 'traefik.http.routers.web.rule'
const raft = { leader: 'n1', problem: null }

t.test('the chain breaks at its first broken link', async (t) => {
  const web = routed('web')
  const down = [failing('web', 'refused')]
  const closed = {
    name: '',
    protocol: 'tcp',
    containerPort: 8080,
    address: '',
    port: 0,
    problem: 'it is not published',
  }
  const cases = [
    [web, [], 'healthy', /^whole$/],
    [routed('web', { 'constellation.weight': '3' }), [], 'healthy', /^whole$/],
    [routed('web', { 'traefik.http.routers.web.service': 'api@internal' }), [], 'healthy', /^whole$/],
    [routed('web', { 'traefik.enable': 'false' }), [], 'healthy', /^unasked$/],
    [{ ...web, labels: { [RULE]: 'Host(`a`)' } }, [], 'healthy', /^whole$/],
    [routed('web', { [`${RULE}e`]: 'x' }), down, 'down', /^label: .*did you mean "rule"/],
    [{ ...web, port: 0 }, [], 'no route', /^label: .*no port/],
    [{ ...web, endpoints: [closed] }, [], 'no route', /^instance: .*not published/],
    [web, down, 'down', /^check: HTTP check: refused/],
    [routed('web', { [RULE]: 'Host(`a`,`b`)' }), [], 'no route', /^router: .*Host takes one/],
    [routed('web', { 'traefik.http.routers.web.middlewares': 'nope' }), [], 'no route', /^router: .*nope/],
    [routed('web', { 'constellation.drain': 'true' }), [], 'taken out', /^router: constellation.drain/],
  ] as const
  for (const [instance, checks, word, chain] of cases) {
    run('n1', [instance], checks)
    const [row] = rows()
    const { route } = row.copies[0]
    t.match(route?.broken ? `${route.broken.link}: ${route.broken.why}` : route ? 'whole' : 'unasked', chain)
    t.equal(row.word, word, String(chain))
  }
  run('n1', [web])
  t.equal(rows([finding('traefik-not-polling', { node: null, seen: '' })])[0].word, 'not fetched')
})

t.test('the headline names a dead host before a check, and what went down with it', async (t) => {
  run('n1', [routed('web')])
  run('n2', [routed('web'), routed('db')])
  membership.set('n2', { status: 'failed' })
  const findings = [
    finding('check-failing', { node: 'n1', service: 'web', severity: 'fail', seen: '' }),
    finding('host-failed', { node: 'n2', seen: '' }),
  ]
  t.equal(verdictOf({ findings, raft }, [], rows()).headline, 'n2 does not answer.\ndb is down with it.')
  t.equal(verdictOf({ findings: [], raft }, [], rows()).headline, 'db and web need a look.')
  t.equal(verdictOf({ findings: null, raft }, [], []).headline, 'Asking the hosts…')
})

t.test('a takeover that a project waits for is the first remedy, unless there is no leader', async (t) => {
  const dead = finding('host-failed', { node: 'n2', seen: '' })
  const takeover = { command: ['constellation', 'projects', 'takeover', 'shop'] }
  const waiting = {
    ...finding('check-failing', { node: 'n2', severity: 'fail', seen: '' }),
    fixes: [takeover],
  }
  const noQuorum = finding('no-quorum', { node: null, seen: '' })
  const first = (...findings) => verdictOf({ findings, raft }, [], []).finding
  t.equal(first(dead, waiting), waiting)
  t.equal(first(dead, waiting, noQuorum), noQuorum)
  t.equal(first({ ...waiting, severity: 'warn' }, dead), dead)
})

t.test('the headline is the summary of a finding, whatever its sentence holds', async (t) => {
  const about = (found) => verdictOf({ findings: [found], raft }, [], [])
  run('n1', [routed('web')], [failing('web', 'refused: port 80')])
  t.has(about(checkFindings(catalog).find(({ node }) => node === 'n1')), {
    headline: '"web" on n1 is critical, and no other instance is usable.',
    detail: 'HTTP check: refused: port 80',
  })
  const disk = (seen: string) => about(finding('disk-full', { node: 'n1', seen }))
  t.equal(disk('the disk of /mnt/a: b has 1 MB left').headline, 'The disk of /mnt/a: b has 1 MB left.')
  const long = `the disk of ${'/a'.repeat(100)} has 1 MB left`
  t.strictSame([disk(long).headline, disk(long).detail], ['n1 needs a look.', long])
  const down = `the project "shop" is down: n1 is away, and ${'the copy lacks writes, '.repeat(5)}`
  const findings = [finding('project-takeover-waits', { node: null, project: 'shop', seen: down })]
  const outages = outageTexts([{ kind: 'project', name: 'shop', state: 'down', cause: 'n1 is away' }])
  t.has(verdictOf({ findings, outages, raft }, [], []), { headline: 'shop is down.', detail: down })
})

t.test('the failure of a project does not mark its living host', async (t) => {
  const hosts = [{ id: 'a', name: 'n1', status: 'alive', maintenance: null, misses: null }]
  const blocked = finding('project-writes-blocked', { node: 'n1', seen: 'the writes are blocked' })
  const wordFor = (found) => judgeHosts({ raft, hosts, leases: [], findings: [found] })[0].word
  t.same([wordFor({ ...blocked, project: 'shop' }), wordFor(blocked)], ['healthy', 'failure'])
})

t.test('why there is no leader is said once, also below a headline about something else', async (t) => {
  const leaderless = { leader: null, problem: 'an election is under way' }
  const about = (...findings) => verdictOf({ findings, raft: leaderless }, [], []).raftProblem
  t.equal(about(), leaderless.problem)
  t.equal(about(finding('no-quorum', { node: null, seen: '1 of 3 voters answer' })), undefined)
  t.equal(about(finding('disk-full', { node: 'n1', seen: '/no leader is full' })), leaderless.problem)
})

t.test('hosts that disagree are named, and one without a view is on neither side', async (t) => {
  const views = { n1: [], n2: ['n4'], n3: null, n4: [] }
  const hosts = Object.entries(views).map(([id, misses]) => ({
    id,
    name: id,
    misses,
    status: 'alive',
    maintenance: null,
  }))
  t.has(judgeHosts({ raft, hosts, leases: [], findings: [] })[0], {
    name: 'n4',
    word: 'suspected',
    doubts: 'n2 does not hear it; n1 does',
  })
})

t.test('a host has no duty from a lease for which nothing is set up', async (t) => {
  const host = { id: 'n1', name: 'n1', status: 'alive', role: 'leader', misses: null, maintenance: null }
  const duties = (idle: boolean) => {
    const leases = ['dns_writer', 'lb_leader'].map((name) => ({ name, holder: 'n1', fencingToken: 1, idle }))
    return judgeHosts({ hosts: [host], leases, findings: [], raft })[0].duties
  }
  t.equal(duties(true), 'leads')
  t.equal(duties(false), 'leads, writes DNS, is the load balancer')
})

t.test('all is well only once it is known that no application is down', async (t) => {
  const headline = (outages) => verdictOf({ findings: [], outages, raft }, [], []).headline
  t.same([[], null, [{ headline: 'shop is down', cause: 'why' }]].map(headline), [
    'All is well.',
    'Asking the hosts…',
    'shop is down.',
  ])
})

t.test('a service with routes never looks better than the outage of its application', async (t) => {
  const ofBlog = { 'constellation.project': 'blog' }
  run('n1', [routed('wordpress', ofBlog), routed('own')])
  const words = (kind: string, name: string, state: string) => {
    const outages = outageTexts([{ kind, name, state, cause: 'why' }])
    const all = judgeServices(
      [...texts()].map(([, text]) => JSON.parse(text)),
      [],
      outages,
    )
    return ['wordpress', 'own'].map((service) => all.find((row) => row.name === service)?.word)
  }
  for (const state of ['down', 'unknown', 'degraded']) {
    t.same(words('project', 'blog', state), [state, 'healthy'])
    t.same(words('service', 'own', state), ['healthy', state])
  }
  t.same(words('project', 'own', 'down'), ['healthy', 'healthy'], 'a project is no service of its name')
})

t.test('a finding about a project is not listed as one about the cluster', async (t) => {
  const nothing = { node: null, service: null }
  t.same(subjectOf({ ...nothing, project: 'shop' }), { kind: 'projects', name: 'shop' })
  t.same(subjectOf({ ...nothing, project: 'shop', node: 'n2' }), { kind: 'hosts', name: 'n2' })
  t.equal(subjectOf(nothing), null)
})
