import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import t, { type Test } from 'tap'
import { inProcess, runInProcess } from '../run.ts'

const ODD = 'odd $(touch ran) `touch ran`; * ~ {a,b} \\n "it\'s" é!'
const KEYS = ['app/db/url', ODD, 'host:a=b', "quote'", 'two words', 'line\nbreak', 'line\u001b[2J', 'line-ok']
const ANSWERS: Readonly<Record<string, unknown>> = {
  '/api/v1/nodes': [{ name: 'alpha' }, { name: 'beta' }],
  '/v1/catalog/services': { web: [] },
}
const SHELLS = {
  bash: { start: 'bash --norc -i', load: 'source ./_constellation' },
  zsh: { start: 'zsh -f -i', load: 'fpath=($PWD $fpath); autoload compinit; compinit -u -D' },
  fish: { start: 'fish --no-config -i', load: 'source ./_constellation' },
}
/** What is typed behind the name of the program, and the arguments that it then gets. */
const CASES: readonly (readonly [typed: string, args: readonly string[]])[] = [
  ['memb\t--det\t', ['members', '--detailed']],
  ['drain --timeout 5 al\t', ['drain', '--timeout', '5', 'alpha']],
  ['services w\t', ['services', 'web']],
  ['watch --type=keyp\t', ['watch', '--type=keyprefix']],
  ['kv ge\tap\t\t\t', ['kv', 'get', 'app/db/url']],
  ['kv get od\t', ['kv', 'get', ODD]],
  ["kv get 'od\t", ['kv', 'get', ODD]],
  ['kv get "od\t', ['kv', 'get', ODD]],
  ["kv get 'quo\t", ['kv', 'get', "quote'"]],
  ['kv get two\\ w\t', ['kv', 'get', 'two words']],
  ['kv get host:a\t', ['kv', 'get', 'host:a=b']],
  ['kv get lin\t', ['kv', 'get', 'line-ok']],
  ['validate som\t', ['validate', 'some file.yaml']],
]

/** Stands in for an agent. It also runs `__complete` for the shell, because a process for each Tab would take too long. */
async function serve(t: Test): Promise<string> {
  const server = createServer(async (request, response) => {
    const path = decodeURIComponent(request.url?.split('?')[0] ?? '')
    if (path === '/complete') {
      const env = { CONSTELLATION_HTTP_ADDR: request.headers.host ?? '' }
      const { out } = await runInProcess(['__complete'], { env, input: await text(request) })
      return response.end(out, 'latin1')
    }
    const prefix = path.slice('/v1/kv/'.length)
    const level = KEYS.map((key) => key.slice(0, key.indexOf('/', prefix.length) + 1 || undefined))
    return response.end(JSON.stringify(ANSWERS[path] ?? level))
  }).listen(0, '127.0.0.1')
  t.teardown(() => server.close())
  await once(server, 'listening')
  return `127.0.0.1:${(server.address() as AddressInfo).port}`
}

for (const [shell, { start, load }] of Object.entries(SHELLS)) {
  const missing = [shell, 'script', 'curl'].find((program) => spawnSync(program, ['--version']).status !== 0)
  t.test(`Tab in ${shell}`, { skip: missing === undefined ? false : `needs ${missing}` }, async (t) => {
    const script = (await inProcess('completion', shell)).out
    // With this folder in place, fish does not read all man pages in the background.
    const fish = { generated_completions: {} }
    const home = t.testdir({ _constellation: script, 'some file.yaml': '', calls: '', fish })
    const program = `#!/bin/sh
if [ "$1" = __complete ]; then exec curl -s --data-binary @- http://${await serve(t)}/complete; fi
{ printf '%s\\0' "$@"; echo; } >> calls
`
    writeFileSync(join(home, 'constellation'), program, { mode: 0o755 })
    const env = {
      PATH: `${home}:${process.env.PATH}`,
      HOME: home,
      XDG_DATA_HOME: home,
      TERM: 'vt100',
      LC_ALL: 'C.UTF-8',
    }
    const terminal = spawn('script', ['-qc', start, '/dev/null'], { cwd: home, env, timeout: 30_000 })
    const closed = once(terminal, 'close')
    terminal.stdout.resume()
    terminal.stdin.write(`${load}\n${CASES.map(([typed]) => `constellation ${typed}\n`).join('')}exit\n`)
    await closed
    const calls = readFileSync(join(home, 'calls'), 'utf8').split('\0\n')
    for (const [i, [typed, args]] of CASES.entries())
      t.strictSame(calls[i]?.split('\0'), args, JSON.stringify(typed))
    t.notOk(existsSync(join(home, 'ran')), 'no name was run')
  })
}

t.test('the agent on the command line is asked, and a failure is silent', async (t) => {
  const complete = (address: string) =>
    runInProcess(['__complete'], { input: `constellation cordon --http-addr ${address} ` })
  t.equal((await complete(await serve(t))).out, 'words\nalpha\t\nbeta\t\n')
  const mute = createServer(() => {}).listen(0, '127.0.0.1')
  t.teardown(() => mute.close())
  await once(mute, 'listening')
  for (const address of ['nonsense', `127.0.0.1:${(mute.address() as AddressInfo).port}`]) {
    t.strictSame(await complete(address), { code: 0, out: 'words\n', err: '' })
  }
})
