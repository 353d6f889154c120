import { once } from 'node:events'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer, get } from 'node:http'
import { hostname } from 'node:os'
import { text } from 'node:stream/consumers'
import type { Process } from '../../kernel/process.ts'
import type { Image } from '../../programs/docker/image.ts'

type Imitation = (process: Process, ...args: string[]) => unknown

const forever = (): Promise<never> => new Promise(() => {})

/** By name, a script for the shell of busybox and its imitation. A number that this returns is its exit code. */
export const SCRIPTS = {
  /** As process 1 it ignores SIGTERM. */
  stubborn: ['exec sleep 1000', forever],
  spin: ['while :; do :; done', forever],
  polite: [
    'trap "exit 0" TERM; echo ready; sleep 1000 & wait',
    ({ handlers, stdout }) => stdout.write('ready\n') && once(handlers, 'SIGTERM'),
  ],
  exit: ['exit $1', (_, code) => Number(code)],
  print: [
    'echo one; echo two; printf three; echo wrong >&2',
    ({ stdout, stderr }) => [stdout.write('one\ntwo\nthree'), stderr.write('wrong\n')],
  ],
  echo: ['cat; exit 3', async ({ stdin, stdout }) => stdout.write(await text(stdin)) && 3],
  who: [
    'echo $(id -u):$(id -g) $(pwd) $(hostname) $A $B',
    ({ stdout, env, files: { user, cwd } }) =>
      stdout.write(`${user.uid}:${user.gid} ${cwd} ${hostname()} ${env.A} ${env.B}\n`),
  ],
  has: ['test -e $1', (_, path) => (existsSync(path) ? 0 : 1)],
  read: ['cat $1 2>/dev/null', ({ stdout }, path) => stdout.write(readFileSync(path))],
  write: ['{ echo written > $1; } 2>/dev/null', (_, path) => writeFileSync(path, 'written\n')],
  serve: [
    'exec httpd -f -p 80 -h /www',
    () => new Promise(() => createServer((_, response) => response.end('ok\n')).listen(80)),
  ],
  fetch: [
    'wget -q -O - http://$1/ 2>/dev/null',
    async ({ stdout }, host) => stdout.write(await text((await once(get(`http://${host}/`), 'response'))[0])),
  ],
} satisfies Record<string, readonly [string, Imitation]>

export type Script = readonly [name: keyof typeof SCRIPTS, ...args: string[]]

/** The command that runs a script in either engine. */
export function commandOf([name, ...args]: Script): string[] {
  return ['/bin/sh', '-c', SCRIPTS[name][0], 'sh', ...args]
}

/** Stands for the image of busybox. */
export const IMITATED: Image = {
  files: { '/www/index.html': 'ok\n' },
  programs: {
    async '/bin/sh'([, script, , ...args], process) {
      const [, imitate] = Object.values(SCRIPTS).find(([each]) => each === script) as [string, Imitation]
      const result = await Promise.try(imitate, process, ...args).catch(() => 1)
      return typeof result === 'number' ? result : 0
    },
  },
}
