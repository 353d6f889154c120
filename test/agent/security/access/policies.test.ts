import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import t, { type Test } from 'tap'
import { runCli } from '../../../../agent/run-cli.ts'
import { recordKey } from '../../../../agent/security/access/state/records.ts'
import { runInProcess } from '../../cli/run.ts'
import { listen } from '../../http/harness.ts'
import { closedServer, rules } from './fixtures.ts'

const JOBS = rules('key jobs/* write')
const ALL = rules('key * write')

async function withCommands(t: Test) {
  const made = await closedServer(t)
  const env = {
    CONSTELLATION_HTTP_ADDR: `127.0.0.1:${await listen(made.app)}`,
    CONSTELLATION_HTTP_TOKEN: made.secret,
  }
  const run = (line: string, input = '') => runInProcess(['access', ...line.split(' ')], { env, input })
  return { ...made, env, run }
}

t.test(
  'the spellings that Consul takes count, and are stored so that older nodes can read them',
  async (t) => {
    const { operator, grant, access } = await closedServer(t)
    const user = await grant('')
    const stored = (id: string) =>
      JSON.parse(access.directory.entries.get(recordKey('policy', id))?.text ?? '{}')
    for (const text of [
      '{ "key_prefix": { "jobs/": { "Policy": "write" } } }',
      'KEY_PREFIX "jobs/" { policy = "Write" }',
      `${JOBS}\noperator = ""\nacl = ""\nkeyring = ""\nmesh = ""\npeering = ""`,
      '{"key_prefix": {"jobs/": {"policy": "write"}}, "operator": null}',
      `${JOBS}\nservice "a" { Intentions = "read" }`,
      `${JOBS}\nnamespace "default" { ${ALL} }`,
      `partition_prefix "" { namespace_prefix "" { acl = "write" ${ALL} } }\n${JOBS}`,
      `${JOBS}\nnamespace "empty" {}`,
      '{"key_prefix":{"jobs/":{"policy":"write"}},"partition":[{"p":[{"namespace":[{"n":[{"key":[{"b":[{"policy":"write"}]}]}]}]}]}]}',
    ]) {
      const answer = await user.change(text)
      if (!t.equal(answer.statusCode, 200, text)) continue
      const { ID } = answer.json()
      const statuses = ['jobs/a', 'JOBS/a', 'b'].map(
        async (key) => (await user(`PUT /v1/kv/${key}`, 'v')).statusCode,
      )
      t.strictSame(await Promise.all(statuses), [200, 403, 403])
      t.equal(
        (await operator(`GET /v1/acl/policy/${ID}`)).json().Rules,
        text,
        'tools get back what they sent',
      )
      t.equal(stored(ID).rules, JOBS)
    }
    const plain = `# for the queue\n${JOBS}\nservice "a" { policy = "READ" intentions = "read" }`
    const { ID, Rules } = (await user.change(plain)).json()
    t.strictSame(
      [Rules, stored(ID).rules],
      [plain, plain],
      'older nodes still show what they can read as it was written',
    )
  },
)

t.test('commands warn of rules that do not do what they seem to', async (t) => {
  const { run } = await withCommands(t)
  const cases = [
    [rules('key a read, key x/ write'), /^warning: line 2: key "x\/" .* key_prefix "x\/"/],
    ['service "" { policy = "read" }', /service_prefix ""/],
    ['key "x/*" { policy = "deny" }', /no wildcard.* key_prefix "x\/"/],
    ['node_prefix "*" { policy = "read" }', /no wildcard.* node_prefix ""/],
    [`${JOBS}\nnamespace "a" {\n${ALL}\n${JOBS} }`, /^warning: line 3: .*namespace "a".*Enterprise.*\n$/],
    [rules('operator write, operator read'), /line 2: operator .* "write" counts/],
    ['operator = "read"\noperator = ""', /line 2: operator .* "read" counts/],
    ['# to do', /no rules/],
    [rules('key x/ read, key x/* write, key x/a deny, service web read, acl read, acl write'), /^$/],
  ] as const
  for (const [at, [text, err]] of cases.entries()) {
    for (const line of [`create p${at} --rules -`, `update p${at} --rules -`, `read p${at}`])
      t.match(await run(`policy ${line}`, text), { code: 0, err }, `${line}: ${text}`)
  }
  t.equal(JSON.parse((await run('policy read p0 --json')).out).Name, 'p0')
  const typo = await run('policy create typo --rules -', `namespce "a" { ${ALL} }`)
  t.match(typo, { code: 1, err: '"namespce" is no resource' })
  const json = await run('policy create typo --rules -', '{"key": {"a": {"polcy": "read"}}}')
  t.match(json, {
    code: 1,
    err: '"polcy" is no field of a rule; write it like {"key":{"a":{"policy":"read"}}}',
  })
})

t.test('`access check` names the exact rule that was meant as a prefix', async (t) => {
  const { run, grant } = await withCommands(t)
  const { accessor } = await grant(rules('key x/ write'))
  t.match(
    (await run(`check x/a/b --accessor ${accessor}`)).out,
    /^read denied: no rule applies; .*key_prefix "x\/"/,
  )
  t.notMatch((await run(`check y/a --accessor ${accessor}`)).out, 'key_prefix')
})

t.test('an update asks before it removes all rules', async (t) => {
  const { run, env, operator } = await withCommands(t)
  const present = async () => (await operator('GET /v1/acl/policy/name/p')).json().Rules
  await run('policy create p --rules -', JOBS)
  for (const text of ['', ' \r\n', '# nothing', '{}', 'operator = ""', `namespace "a" { ${JOBS} }`]) {
    t.match(await run('policy update p --rules -', text), { code: 1, err: /has no rules.*--force/ })
    t.equal(await present(), JOBS)
  }

  const file = join(t.testdir(), 'empty.hcl')
  writeFileSync(file, '')
  for (const [typed, code, after] of [
    ['', 1, JOBS],
    ['\n', 1, JOBS],
    ['n\n', 1, JOBS],
    ['y\n', 0, ''],
  ] as const) {
    const said: unknown[] = []
    const terminal = { isTTY: true, write: (text: unknown) => said.push(text) }
    const stdin = Object.assign(Readable.from([typed]), { isTTY: true })
    const args = ['access', 'policy', 'update', 'p', '--rules', file]
    t.equal(await runCli(args, { env, stdin, stdout: terminal, stderr: terminal }), code)
    t.match(said[0], /Remove all rules of the policy "p"\?/)
    t.equal(await present(), after)
  }

  await run('policy update p --rules -', JOBS)
  t.equal((await run('policy update p --rules - --force')).code, 0)
  t.equal(await present(), '')
})
