import { glob, readFile, realpath } from 'node:fs/promises'
import { dirname, matchesGlob, resolve } from 'node:path'
import { messageOf } from '../../../../runtime/errors.ts'
import { CliError } from '../../../cli/errors.ts'
import type { TemplateTarget } from './target.ts'

/** A comment, or nginx's `include PATTERN;`, or Caddy's `import PATTERN` on a line of its own. */
const INCLUDE =
  /(?<=^|\s)#.*|(?<=^|[\s;{}])include\s+(["']?)([^"';\n]+?)\1\s*;|(?<=^[ \t]*)import[ \t]+("?)([^"\n#]+?)\3(?=[ \t]*(?:#|$))/gm

/**
 * The text of the main configuration `main` of nginx or Caddy, with the candidate in the place of the file. So a check sees the
 * fragment among all that it depends on, while the server's own files stay as they are. Lines keep their numbers for nginx.
 * @throws CliError if `main` cannot be read, or does not itself include the file
 */
export async function withCandidate(main: string, out: string, target: TemplateTarget): Promise<Buffer> {
  const bytes = await readFile(main).catch((error) => {
    throw new CliError('CLI_FAILED', `--included-by: ${messageOf(error)}`)
  })
  // Latin-1 keeps every byte, whatever the encoding of the comments is.
  const text = bytes.toString('latin1')
  const parts: Buffer[] = []
  let done = 0
  for (const { 0: whole, 2: ofNginx, 4: ofCaddy, index } of text.matchAll(INCLUDE)) {
    const pattern = ofNginx ?? ofCaddy
    if (pattern === undefined) continue
    const files = await filesOf(
      resolve(dirname(main), Buffer.from(pattern, 'latin1').toString()),
      out,
      target,
    )
    if (!files.includes(target.candidate)) continue
    const lines = files.map((file) =>
      ofNginx ? `include ${JSON.stringify(file)}; ` : `import ${JSON.stringify(file)}\n`,
    )
    parts.push(bytes.subarray(done, index), Buffer.from(lines.join('').trimEnd()))
    done = index + whole.length
  }
  if (parts.length > 0) return Buffer.concat([...parts, bytes.subarray(done)])
  const what = `${JSON.stringify(main)} has no include or import that matches ${JSON.stringify(out)}`
  throw new CliError('CLI_FAILED', `--included-by: ${what}; add one there, or choose another --out`)
}

/** What a pattern will match once the file is there, in order, with the candidate for the file and for each link to it. */
async function filesOf(
  pattern: string,
  out: string,
  { path, candidate }: TemplateTarget,
): Promise<readonly string[]> {
  const names = [resolve(out), path].filter((name) => matchesGlob(name, pattern))
  const found = [...new Set([...(await Array.fromAsync(glob(pattern))), ...names.slice(0, 1)])].sort()
  const isOurs = async (file: string) =>
    names.includes(file) || (await realpath(file).catch(() => null)) === path
  return Promise.all(found.map(async (file) => ((await isOurs(file)) ? candidate : file)))
}
