import { SETUPS, setupUnavailable, trial } from './trial.ts'

const all = Object.keys(SETUPS)
const names = process.argv.length > 2 ? process.argv.slice(2) : all
if (!names.every((name) => all.includes(name))) {
  process.stderr.write(
    `Usage: npm run broken-setups [-- NAME...]\n\nBreaks a cluster in namespaces and asks doctor. Names: ${all.join(', ')}\n`,
  )
  process.exit(64)
}
const counts = { passed: 0, failed: 0, skipped: 0 }
// Ctrl-C ends the lab too. This process stays to remove its folder.
const interrupted = new AbortController()
process.on('SIGINT', () => interrupted.abort())
for (const name of names) {
  if (interrupted.signal.aborted) break
  const reason = setupUnavailable(name)
  const ended = reason === null ? await trial(name) : null
  const result = ended === null ? 'skipped' : ended.code === 0 ? 'passed' : 'failed'
  const note = reason ?? SETUPS[name]?.imitated
  counts[result]++
  process.stdout.write(
    `== ${name}: ${result}${note === undefined ? '' : ` (${note})`}\n${ended === null ? '' : ended.out + ended.err}`,
  )
}
process.stdout.write(`${counts.passed} passed, ${counts.failed} failed, ${counts.skipped} skipped\n`)
process.exitCode = counts.failed > 0 ? 1 : 0
