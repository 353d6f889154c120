import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { text } from 'node:stream/consumers'
import { promisify } from 'node:util'
import t from 'tap'
import { currentProcess, type Program } from '../kernel/process.ts'
import { sameInBoth } from './contract.ts'

/** What each script for the real `sh` does. */
const SCRIPTS: Record<string, Program> = {
  cat: async (_, { stdin, stdout }) => (stdout.write(await text(stdin)) ? 0 : 1),
  'echo $WORD; echo wrong >&2; exit 3': async (_, { env, stdout, stderr }) => {
    stdout.write(`${env.WORD}\n`)
    stderr.write('wrong\n')
    return 3
  },
  'exec sleep 60': () => new Promise(() => {}),
}

t.test('input, output, exit codes, time limits and a missing program', async (t) => {
  await sameInBoth(t, async () => {
    currentProcess()?.host.install('/bin/sh', ([, script], process) => SCRIPTS[script]([], process))
    const failure = (program: string, script: string, options = {}) =>
      promisify(execFile)(program, ['-c', script], options).catch(
        ({ code, signal, killed, stdout, stderr, message }) => ({
          code,
          signal,
          killed,
          stdout,
          stderr,
          message,
        }),
      )
    const cat = spawn('/bin/sh', ['-c', 'cat'])
    cat.stdin.end('through')
    return [
      await Promise.all([text(cat.stdout), once(cat, 'close')]),
      await failure('/bin/sh', 'echo $WORD; echo wrong >&2; exit 3', { env: { WORD: 'said' } }),
      await failure('/bin/sh', 'exec sleep 60', { timeout: 20 }),
      await failure('/bin/sh', 'exec sleep 60', { signal: AbortSignal.timeout(20) }),
      await failure('/no/such/program', ''),
    ]
  })
})
