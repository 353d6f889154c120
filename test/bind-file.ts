import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import type { Test } from 'tap'

export const lacksMounts = spawnSync('unshare', ['-rm', 'true']).status !== 0 && 'needs mount namespaces'

/** Binds a single file in a mount namespace of its own, as a container does. Returns a function that reads it there. */
export async function bindFile(t: Test, file: string): Promise<() => string> {
  const inside = `${file} in container`
  writeFileSync(inside, '')
  const script = 'mount --bind "$0" "$1" && echo bound && exec cat'
  const container = spawn('unshare', ['-rm', 'sh', '-c', script, file, inside])
  t.teardown(() => void container.kill())
  await once(container.stdout, 'data')
  return () => readFileSync(`/proc/${container.pid}/root${inside}`, 'utf8')
}
