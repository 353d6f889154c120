import { execFileSync, spawnSync } from 'node:child_process'
import type { OutgoingHttpHeaders } from 'node:http'
import type { Test } from 'tap'
import { type Files, fromHttp, serve } from '../http/harness.ts'

/** The options of a test that needs these programs. */
export function needing(...programs: readonly string[]): { readonly skip: string | false } {
  const missing = programs.find((program) => spawnSync('sh', ['-c', `command -v ${program}`]).status !== 0)
  return { skip: missing !== undefined && `${missing} is not installed` }
}

/** What a script prints in that folder. */
export function sh(cwd: string, script: string): Buffer {
  return execFileSync('sh', ['-ec', script], {
    cwd,
    maxBuffer: 2 ** 27,
    stdio: ['ignore', 'pipe', 'pipe'],
    env: { ...process.env, LC_ALL: 'C.UTF-8' },
  })
}

type Given = Parameters<typeof fromHttp>[1] & { readonly headers?: OutgoingHttpHeaders }

/** A function that serves an archive under a name, and fetches it. */
export async function unpacker(
  t: Test,
): Promise<(name: string, archive: Buffer | string, given?: Given) => Promise<Files | undefined>> {
  let offered: readonly [Buffer | string, OutgoingHttpHeaders] = ['', {}]
  const { url } = await serve(t, (_, response) => response.writeHead(200, offered[1]).end(offered[0]))
  return async (name, archive, given = {}) => {
    offered = [archive, given.headers ?? {}]
    return (await fromHttp(`${url}/${name}`, given))?.files
  }
}

/** A copy with one byte changed. */
export function flipped(bytes: Buffer, at: number): Buffer {
  const copy = Buffer.from(bytes)
  copy.writeUInt8(copy.readUInt8(at) ^ 1, at)
  return copy
}
