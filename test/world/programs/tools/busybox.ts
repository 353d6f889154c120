/* An image with BusyBox, whose httpd serves files and runs the shell scripts in `cgi-bin`. */

import { existsSync, readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { PassThrough } from 'node:stream'
import type { Process } from '../../kernel/process.ts'
import type { Image } from '../docker/image.ts'
import { programsOf } from '../forms.ts'
import { start, streamsOf } from '../shell/interpreter.ts'
import { BASIC_PROGRAMS } from './basic.ts'

const HTTPD = programsOf({ 'httpd -f': (process) => serve(process, ''), 'httpd -fh FOLDER': serve })

/** It has its programs in /bin, and no configuration. */
export const BUSYBOX: Image = {
  programs: Object.fromEntries(
    Object.entries({ ...BASIC_PROGRAMS, ...HTTPD }).map(([name, program]) => [`/bin/${name}`, program]),
  ),
  folders: { '/tmp': {} },
}

function serve(process: Process, folder: string): Promise<never> {
  createServer(async ({ url = '' }, response) => {
    const [path = '', query = ''] = url.split('?')
    const file = [`${folder}${path}/index.html`, folder + path].find(
      (each) => !each.endsWith('/') && existsSync(each),
    )
    if (file === undefined) return response.writeHead(404).end()
    if (!path.startsWith('/cgi-bin/')) return response.end(readFileSync(file))
    const [head, body] = (await outputOf(process, file, query)).split('\r\n\r\n')
    return head === '' ? response.destroy() : response.end(body)
  }).listen(80)
  return new Promise(() => {})
}

async function outputOf(process: Process, script: string, query: string): Promise<string> {
  let printed = ''
  const out = (bytes: Buffer | string): void => {
    printed += bytes
  }
  const streams = { ...streamsOf(process), input: new PassThrough().end(), out }
  await start(process, ['sh', '-e', script], streams, { ...process.env, QUERY_STRING: query })
  return printed
}
