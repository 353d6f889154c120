import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { installedHost } from '../agent/cli/doctor-host.ts'
import { runCommand } from '../real/command.ts'

const SCRIPT = join(import.meta.dirname, '../../scripts/verify.sh')
const MAIN = join(import.meta.dirname, '../../agent/main.ts')

/** Runs the script with this text as the installed executable. */
function verify(root: string, program: string, ...args: string[]) {
  mkdirSync(join(root, 'usr/local/bin'), { recursive: true })
  writeFileSync(join(root, 'usr/local/bin/constellation'), `#!/bin/sh\n${program}\n`, { mode: 0o755 })
  return runCommand(SCRIPT, ['--root', root, ...args], { timeoutMs: 60_000 })
}

t.test('it prints the rows of doctor and ends with its code', async (t) => {
  const { root, agent } = await installedHost(t)
  rmSync(join(root, 'etc/systemd'), { recursive: true })
  const { code, out } = await verify(
    root,
    `exec '${process.execPath}' '${MAIN}' "$@"`,
    '--json',
    `--http-addr=http://${agent.address}/`,
  )
  const rows: Record<string, string>[] = JSON.parse(out)
  t.same(
    rows.map(({ check, status }) => `${status} ${check}`),
    ['ok binary', 'ok config', 'ok key', 'ok http', 'ok leader', 'fail unit'],
  )
  t.equal(code, 1)
})

t.test('its options reach doctor', async (t) => {
  const root = t.testdir()
  const { code, out } = await verify(
    root,
    `[ "$1" = --help ] && echo doctor || printf '%s|' "$@"`,
    '--quiet',
    '--config=/a b',
  )
  t.same([code, out], [0, `doctor|--installed|--root|${root}|--quiet|--config|/a b|`])
  t.equal((await verify(root, '', '--config')).code, 64)
})

t.test('an executable that is missing, broken or old is one line', async (t) => {
  const root = t.testdir()
  t.match(await verify(root, '', '--binary', join(root, 'none')), {
    code: 1,
    out: /^FAIL +binary .*is not there/,
  })
  t.match(await verify(root, 'echo members'), { code: 1, out: /older than this script/ })
  const { out } = await verify(root, String.raw`printf '"oh" \\ \033no\nok'; exit 1`, '--json')
  t.match(JSON.parse(out), [{ check: 'binary', status: 'fail', message: /does not run: "oh" \\ {2}no ok$/ }])
})
