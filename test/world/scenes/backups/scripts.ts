/* The application with a shell, for health checks and dumps. */

import { access, writeFile } from 'node:fs/promises'
import { buffer } from 'node:stream/consumers'
import type { Process } from '../../kernel/process.ts'
import { APPLICATION } from '../../programs/application.ts'
import type { Image } from '../../programs/docker/image.ts'

type Step = (process: Process, word: string) => unknown

function exists(path: string): Promise<boolean> {
  return access(path).then(
    () => true,
    () => false,
  )
}

/** By the words before its last one, what a command does. It fails if that is false. */
const STEPS: Readonly<Record<string, Step>> = {
  '': (_, word) => word === 'true',
  echo: ({ stdout }, word) => void stdout.write(`${word}\n`),
  'echo >&2': ({ stderr }, word) => void stderr.write(`${word}\n`),
  'cat >': async ({ stdin }, path) => writeFile(path, await buffer(stdin), { flush: true }),
  'test -e': (_, path) => exists(path),
  'test ! -e': async (_, path) => !(await exists(path)),
}

/** Its `sh -c` runs the commands of `STEPS`, joined by `&&`. It takes any script with arguments for the product's wrapper of a dump. */
export const WITH_SHELL = {
  base: APPLICATION,
  programs: {
    async '/bin/sh'([, outer = '', , script = outer, marker = ''], process) {
      for (const command of script.split(' && ')) {
        const words = command.split(' ')
        const step = STEPS[words.slice(0, -1).join(' ')] ?? process.host.world.refuse(`sh -c ${command}`)
        if ((await step(process, String(words.at(-1)))) === false) return 1
      }
      process.stdout.write(marker)
      return 0
    },
  },
} satisfies Image

/** The fields of a service with the image `shell:1` that is healthy while a script succeeds. */
export function checkedBy(script: string): object {
  return { image: 'shell:1', healthcheck: { test: script, interval: '2s', retries: 2 } }
}
