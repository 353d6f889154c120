import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { commit } from '../../../agent/commit.ts'
import { CLUSTER_KEY_BYTES } from '../../../discovery/mesh/handshake/cluster-key.ts'
import { constellation, inProcess, runInProcess } from './run.ts'

const manifest = JSON.parse(readFileSync(new URL('../../../package.json', import.meta.url), 'utf8'))

t.test('help of a command is its --help', async (t) => {
  const help = await inProcess('--help')
  t.has(help, { code: 0, err: '' })
  t.strictSame(await inProcess('help'), help)
  for (const word of ['help', '--help'])
    t.strictSame(await constellation([word]), help, 'a process says the same')
  t.strictSame(await inProcess('help', 'kv', 'put'), await inProcess('kv', 'put', '--help'))
  t.strictSame(await inProcess('help', 'membres'), {
    code: 64,
    out: '',
    err: "constellation: unknown command 'membres' (Did you mean members?)\nSee: constellation --help\n",
  })
  t.match(await inProcess('help', 'kv', 'gte'), {
    code: 64,
    err: /unknown command 'gte' \(Did you mean get\?\)\nSee: .* kv --help/,
  })
})

t.test('a group that also works without a subcommand suggests one', async (t) => {
  for (const [line, meant] of [
    ['maint enabel', 'enable'],
    ['maint enabel --reason disk', 'enable'],
    ['leases mvoe lb_leader n2', 'move'],
    ['traefik explian web', 'explain'],
    ['services deregster web', 'deregister'],
    ['services regster --name web', 'register'],
  ] as const) {
    const [group, word] = line.split(' ')
    t.strictSame(await inProcess(...line.split(' ')), {
      code: 64,
      out: '',
      err: `constellation: unknown command '${word}' (Did you mean ${meant}?)\nSee: constellation ${group} --help\n`,
    })
  }
  t.match(await inProcess('services', 'web', 'db'), { code: 64, err: /too many arguments/ })
})

t.test('wrong usage is 64, one line and a hint', async (t) => {
  t.strictSame(await constellation(['membres']), await inProcess('membres'), 'a process says the same')
  for (const [args, err] of [
    [['membres'], "unknown command 'membres' (Did you mean members?)\nSee: constellation --help\n"],
    [['kv', 'get'], "missing required argument 'key'\nSee: constellation kv get --help\n"],
    [
      ['kv', 'get', ''],
      /argument value '' is invalid for argument 'key'\. It must not be empty\.\nSee: .* kv get --help\n$/,
    ],
    [
      ['kv', 'put', 'k', 'v', '--cas', '-1'],
      /'--cas <index>' argument '-1' is invalid\..*\nSee: .* kv put --help\n$/,
    ],
    [
      ['agent', '--jion', 'x'],
      "unknown option '--jion' (Did you mean --join?)\nSee: constellation agent --help\n",
    ],
    [['version', 'x'], /^constellation: too many arguments.*\nSee: constellation version --help\n$/],
    [['validate'], "missing required argument 'file'\nSee: constellation validate --help\n"],
    [
      ['dev', '--nodes', '0'],
      /argument '0' is invalid\. It must be a whole number 1-100\.\nSee: constellation dev --help\n$/,
    ],
    [
      ['events', '--type', 'node-faild'],
      /no such event\. Did you mean node-failed\? There are node-joined, .*\nSee: constellation events --help\n$/,
    ],
    [['dev', '--log-level', 'x'], /Allowed choices are fatal, .*\nSee: constellation dev --help\n$/],
  ] as const) {
    const finished = await inProcess(...args)
    t.equal(finished.code, 64, args.join(' '))
    t.equal(finished.out, '')
    if (typeof err === 'string') t.equal(finished.err, `constellation: ${err}`)
    else t.match(finished.err, err)
  }
  for (const args of [[], ['kv'], ['raft']]) {
    const finished = await inProcess(...args)
    t.equal(finished.code, 64, args.join(' '))
    t.match(finished.err, /^Usage: constellation/)
  }
})

t.test('version', async (t) => {
  const text = `constellation ${manifest.version} (Node.js ${process.version}), commit ${commit() ?? 'unknown'}\n`
  t.strictSame(await constellation(['version']), { code: 0, out: text, err: '' })
  t.strictSame(await inProcess('--version'), { code: 0, out: `${manifest.version}\n`, err: '' })
  const { out } = await inProcess('version', '--json')
  t.strictSame(JSON.parse(out), { version: manifest.version, commit: commit(), node: process.version })
})

t.test('keygen makes a key that validate accepts, another one each time', async (t) => {
  const dir = t.testdir({ 'c.yaml': 'cluster: { key_file: k, bootstrap_expect: 3 }\n' })
  const first = await inProcess('keygen')
  t.equal(Buffer.from(first.out, 'base64').length, CLUSTER_KEY_BYTES)
  t.not((await inProcess('keygen')).out, first.out)
  writeFileSync(join(dir, 'k'), first.out, { mode: 0o600 })
  t.strictSame(await constellation(['validate', 'c.yaml'], { cwd: dir }), {
    code: 0,
    out: 'ok: c.yaml\n',
    err: '',
  })
})

t.test('validate and agent refuse the same with the same words and 78', async (t) => {
  const dir = t.testdir({ 'c.yaml': 'http:\n  lisen: x\nnode: { name: "" }\n' })
  const file = join(dir, 'c.yaml')
  const refused = {
    code: 78,
    out: '',
    err: [
      `${file}:2: http.lisen: unknown key; did you mean "listen"? allowed: listen, hosts, socket`,
      `${file}:3: node.name: "" is empty; allowed: 1-63 of [A-Za-z0-9._-], starting with a letter or digit`,
      '--dns: dns.listen: "x" has no port; allowed: HOST:PORT or [IPV6]:PORT, port 0-65535 (0 = any free port)',
      '',
    ].join('\n'),
  }
  t.strictSame(await inProcess('validate', file, '--dns', 'x'), refused)
  t.strictSame(await constellation(['agent', '--config', file, '--dns', 'x']), refused)
  const env = { CONSTELLATION_CONFIG: file }
  t.strictSame(await runInProcess(['agent', '--dns', 'x'], { env }), refused)
  t.strictSame(await inProcess('agent', '--join', '127.0.0.1:1'), {
    code: 78,
    out: '',
    err: '--join: cluster.key_file: not set, and a cluster of more than one node needs a cluster key; make one with `constellation keygen > FILE; chmod 600 FILE`, the same for every node\n',
  })
})

t.test('validate looks at the service files as well, which are no configuration', async (t) => {
  const dir = t.testdir({
    'c.yaml': 'providers: { files: { directory: services } }\n',
    services: { 'web.yaml': 'name: web\nport: 80\n' },
  })
  const [file, services] = [join(dir, 'c.yaml'), join(dir, 'services')]
  const ok = `ok: ${file}\n`
  t.strictSame(await inProcess('validate', file), {
    code: 0,
    out: `${ok}ok: ${services} (1 file)\n`,
    err: '',
  })
  writeFileSync(join(services, 'db.yaml'), 'name: db\nprot: 1\n')
  const problem = 'service "db": unknown field "prot"; did you mean "port"?'
  t.strictSame(await inProcess('validate', file), {
    code: 1,
    out: ok,
    err: `${join(services, 'db.yaml')}: ${problem}\n`,
  })
})

t.test('what is accepted with a warning', async (t) => {
  const dir = t.testdir({ 'c.yaml': '{}' })
  writeFileSync(join(dir, 'k'), (await inProcess('keygen')).out, { mode: 0o600 })
  const { code, out, err } = await runInProcess(
    [
      'validate',
      join(dir, 'c.yaml'),
      '--cluster-key-file',
      join(dir, 'k'),
      '--join',
      '127.0.0.1:1',
      '--bootstrap-expect',
      '1',
    ],
    { env: { CONSTELLATION_SOMETHING_ELSE_ENTIRELY: 'x' } },
  )
  t.equal(code, 0)
  t.equal(out, `ok: ${join(dir, 'c.yaml')}\n`)
  t.equal(
    err,
    'warning: CONSTELLATION_SOMETHING_ELSE_ENTIRELY: no setting has this variable\n' +
      'warning: --bootstrap-expect: cluster.bootstrap_expect: 1 together with join is treated as 0: a node with join never makes a cluster of its own\n',
  )
})

t.test('an option of Compose is told what takes its place in deploy', async (t) => {
  for (const words of [['--env-file', 'prod.env'], ['--env-file=prod.env']])
    t.match(await inProcess('deploy', ...words), { code: 64, err: /'--env-file'; .*ln -s prod.env .env\n/ })
  t.match(await inProcess('deploy', '-p', 'shop'), { code: 64, err: /write --name/ })
})

t.test('middlewares in a format that is not read are told which it is', async (t) => {
  const files = {
    'table.toml':
      '# login\n[http.middlewares]\n  [http.middlewares.a.forwardAuth]\n    address = "http://a"\n',
    'dotted.toml': 'http.middlewares.a.compress = {}\n',
    'template.yml': 'http:\n  middlewares:\n{{ range .names }}\n    a: {}\n{{ end }}\n',
  }
  const folder = t.testdir(files)
  for (const name of Object.keys(files))
    t.match(await inProcess('traefik', 'middlewares', 'set', join(folder, name)), {
      code: 1,
      err: name.endsWith('toml') ? /this is TOML/ : /this is a template/,
    })
})
