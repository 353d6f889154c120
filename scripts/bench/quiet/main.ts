/* `main.ts SCRIPT [ARGUMENTS]` runs a benchmark, and prints its tables only if the machine was quiet throughout. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { text } from 'node:stream/consumers'
import { busyText, type OtherWork, THIS_MACHINE } from './machine.ts'

const command = process.argv.slice(2)
const isHelp = command.includes('--help') || command.includes('-h')

function requireQuiet(work: OtherWork): void {
  if (work.isQuiet) return
  process.stderr.write(`${busyText(work)}, or run \`npx node ${command.join(' ')}\` for rough figures.\n`)
  process.exit(1)
}

if (!isHelp) {
  requireQuiet(await THIS_MACHINE.awaitQuiet())
  process.stderr.write('The machine is quiet. The tables follow at the end, if it stays so.\n')
}
const since = THIS_MACHINE.watch()
const child = spawn(process.execPath, command, { stdio: ['inherit', 'pipe', 'inherit'] })
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, () => child.kill(signal))
const [tables, [code]] = await Promise.all([text(child.stdout), once(child, 'exit')])
if (!isHelp && tables !== '') {
  const work = since()
  requireQuiet(work)
  process.stderr.write(`${work.text}.\n`)
}
process.stdout.write(tables)
process.exitCode = code ?? 1
