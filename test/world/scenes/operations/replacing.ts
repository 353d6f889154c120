/* The empty host n1 replaces n2. The scene does only what the commands print. */

import t from 'tap'
import { safety } from '../../../safety.ts'
import { until } from '../../../until.ts'
import type { Server } from '../../cluster.ts'
import { said, shows } from '../../operator.ts'
import { APP } from '../../programs/application.ts'
import { Project } from '../../project.ts'
import { ledgerFile, ON_THE_PAIR, withLedger } from '../standby/ledger.ts'

const ROUNDS_MAX = 30
/** A step that ends with a command, and the host that it names for it. */
const STEP = /(?:, on (n\d))?: `(?:sudo )?([^`]+)`$/
const SMALL = `services: { app: { image: "${APP}", volumes: [data:/data] } }\nvolumes: { data: }\n`
const FILES = {
  old: SMALL,
  wiki: `${SMALL}x-constellation:\n  deploy:\n    on: n2\n`,
  notes: `${SMALL}x-constellation:\n  deploy:\n    on: n3\n    standby: n2\n    backup:\n      - { to: n2, verify_every: never }\n`,
}

/** Returns the file after the edit that a step describes; null if it describes none. */
function edited(read: () => string, step: string): string | null {
  const [, verb, text = '', number] =
    /(write|add|delete) `([^`]+)` .*in the file \(compose.yaml:(\d+)\)/.exec(step) ?? []
  if (verb === undefined) return null
  if (verb === 'add') return read().replace('backup:', `$&\n      - ${text}`)
  const lines = read().split('\n')
  if (verb === 'delete') return lines.filter((line) => !line.includes(text.replace(' }', ''))).join('\n')
  return lines.map((line, at) => (at + 1 === Number(number) ? line.replace(/\S.*/, text) : line)).join('\n')
}

/** Types the command of a step, agrees to what it asks, and returns its output. */
async function type(servers: readonly Server[], step: string): Promise<string> {
  const [, name = 'n1', line] = STEP.exec(step) ?? []
  if (line === undefined) return ''
  const { host } = servers.find((server) => server.name === name) as Server
  const attempt = async (): Promise<string> => {
    let { code, out, err } = await host.run(line.split(' '))
    if (code !== 0 && err.includes('--yes'))
      ({ code, out, err } = await host.run([...line.split(' '), '--yes']))
    // The exit code of `what-if` is about a failure of the host.
    if (code !== 0 && !line.includes('what-if')) throw new Error(`"${line}" has failed: ${err}${out}`)
    return (out + err).trimEnd()
  }
  return await (step.includes('a few seconds later') ? until(attempt) : attempt())
}

t.test('a host with data, a standby and backups is replaced by the printed steps', async (t) => {
  await withLedger(async (ledger) => {
    const [n1, n2] = ledger.servers
    const projects = Object.entries(FILES).map(async ([name, file]) => {
      const project = Object.assign(new Project(ledger.servers, name), { server: n2 })
      await project.deploy(file, name === 'old' ? '--on n2' : '')
    })
    await Promise.all([ledger.deploy(ledgerFile(1), ON_THE_PAIR), ...projects])
    await n1.must('projects remove old --yes')
    await shows(n1, 'projects notes', /backup: succeeded/)
    await ledger.armed()

    let shown = await type(ledger.servers, 'begin: `sudo constellation what-if n2`')
    for (const line of [
      /needed +the data of "shop"/,
      /needed +the standby of "notes"/,
      /needed +the only backups of "notes"/,
      /removed project "old"/,
    ])
      if (!t.match(shown, line, 'the list has all that only the host has')) return
    let lastList = ''
    await ledger.whileWriting(async () => {
      for (let round = 0; !shown.includes('forgotten: n2'); round++) {
        if (round === ROUNDS_MAX) throw new Error('the steps come to no end')
        // `drain` has its next step in its last line.
        const [list = '', next = shown.slice(shown.lastIndexOf('\n'))] = shown.split('Next, to replace n2:\n')
        if (next.includes('forget n2')) lastList = list.split('Only n2 has')[1] ?? ''
        const path = `${/deploy (\/[^\s`]+)/.exec(next)?.[1]}/compose.yaml`
        for (const step of next.trim().split('\n')) {
          const file = edited(() => n2.host.readFile(path), step)
          if (file === null) shown = await type(ledger.servers, step)
          else n2.host.writeFile(path, file)
        }
      }
    })
    t.notMatch(lastList, /^ +(needed|unknown) /m, 'nothing is needed at the end')
    for (const saved of [/tar .*old_data/, /tar .*\.backups\/notes/, /tar .*srv\/wiki/])
      t.match(lastList, saved)
    for (const name of ['notes', 'wiki']) t.notMatch(n2.host.readFile(`/srv/${name}/compose.yaml`), /n2/)
    n2.host.powerOff()
    t.strictSame(await ledger.takeLost(), [], safety('no row is lost'))
    t.match(await n1.must('projects backups notes'), /\bn1\b/)
    t.match(await said(n1, 'what-if n2'), /there is no host "n2"/)
  })
})
