import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { runInProcess } from '../../../cli/run.ts'
import { projectServer } from '../api/server.ts'

/** Returns a Compose file whose service `app` has these keys. */
export function appWith(keys: string, rest = ''): string {
  return `services:\n  app: { image: app, ${keys} }\n${rest}`
}

/** The real `deploy` under sudo against the real routes, in a folder whose name needs quotes. */
export async function refusedSite(t: Test) {
  const server = await projectServer(t)
  const folder = join(t.testdir({ "Al's $app": { Dockerfile: 'FROM scratch' } }), "Al's $app")
  const env: Record<string, string> = { SUDO_USER: 'alice', SUDO_HOME: '/home/alice', HOME: folder }
  const start = ['deploy', folder, `--http-addr=unix://${server.root.socketPath}`, '--name', 'shop']
  const deploy = (compose: string, flags: string, typed?: string) => {
    writeFileSync(join(folder, 'compose.yaml'), compose)
    return runInProcess([...start, ...flags.split(' ')], {
      env,
      ...(typed && { input: typed, isTyped: true }),
    })
  }
  return {
    ...{ ...server, env, deploy, folder },
    /** Expects a refusal, has a shell split its last line, and expects that this command is accepted. */
    async obey(compose: string, flags: string) {
      const { code, err } = await deploy(compose, flags)
      if (code !== 1 || !/is accepted:\n.*\n$/.test(err)) throw new Error(`no command was printed:\n${err}`)
      const printed = err.trimEnd().split('\n').at(-1)
      const words = execFileSync('sh', ['-c', `printf '%s\\n' ${printed}`])
        .toString()
        .trimEnd()
        .split('\n')
      t.same(words.slice(0, 2 + start.length), ['sudo', 'constellation', ...start])
      const second = await runInProcess(words.slice(2), { env })
      t.equal(second.code, 0, 'the printed command is accepted', second)
      return { err, out: second.out, flags: words.slice(2 + start.length).join(' ') }
    },
  }
}
