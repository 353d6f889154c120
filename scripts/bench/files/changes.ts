import { randomBytes } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { alternate, figure, medianOf, ratio, table } from '../report/figures.ts'
import { arrival, type Scene, sumOf } from './scene.ts'
import { git, push, rsync, type Way } from './ways.ts'

const FILES_PER_FOLDER = 50
const IN_A_ROW = 5
/** Our time and our bytes may be so many times those of rsync over ssh. */
const RATIO_MAX = 2

type Turn = Readonly<Record<'readableMs' | 'endedMs' | 'bytes', number>>

/** A folder like a static site, of files with 1 to 4 kB of text. */
class Site {
  readonly folder: string
  readonly #files: number
  #changes = 0
  #last = { path: '', text: '' }

  constructor(folder: string, files: number) {
    this.folder = folder
    this.#files = files
    for (let i = 0; i < files; i++) this.#write(i, 0)
  }

  /** Rewrites one file. Its size changes, or rsync would miss a second change within a second. */
  change(): void {
    this.#changes += 1
    this.#write((this.#changes * 7919) % this.#files, this.#changes)
  }

  /** Whether the file that was written last can be read below `target`. */
  isAt(target: string): boolean {
    const file = join(target, this.#last.path)
    return existsSync(file) && readFileSync(file, 'utf8') === this.#last.text
  }

  #write(i: number, extraBytes: number): void {
    const number = (n: number): string => String(Math.floor(n)).padStart(3, '0')
    const folder = i / FILES_PER_FOLDER
    const path = `part-${number(folder / 30)}/topic-${number(folder % 30)}/page-${number(i % FILES_PER_FOLDER)}.html`
    this.#last = { path, text: randomBytes(500 + ((i * 31) % 1500)).toString('hex') + ' '.repeat(extraBytes) }
    mkdirSync(dirname(join(this.folder, path)), { recursive: true })
    writeFileSync(join(this.folder, path), this.#last.text)
  }
}

async function turn(way: Way, site: Site): Promise<Turn> {
  await way.prepare?.()
  const before = (await way.bytes?.()) ?? 0
  const from = performance.now()
  const run = way.start()
  const since = (): number => performance.now() - from
  const [readableMs, endedMs] = await Promise.all([
    arrival(() => site.isAt(way.target), run).then(since),
    run.ended.then(since),
  ])
  const told = sumOf(await run.ended, /^Total bytes (?:sent|received): (\d+)/gm)
  const bytes = way.bytes ? (await way.bytes()) - before : told
  process.stderr.write(`${way.name}: readable after ${figure(readableMs)} ms, ${figure(bytes / 1000)} kB\n`)
  return { readableMs, endedMs, bytes }
}

/** Measures a first copy, single changes, and changes in a row. Answers Markdown, and whether the goal is met. */
export async function measureChanges(
  scene: Scene,
  options: { readonly files: number; readonly rounds: number; readonly ssh: readonly string[] },
): Promise<{ readonly text: string; readonly isMet: boolean }> {
  const name = `site-${options.files}`
  const site = new Site(scene.path(name), options.files)
  await using fetched = await git(scene, `${name}-git`, site.folder)
  const ways = [
    await push(scene, name, site.folder),
    rsync(scene, site.folder, options.ssh),
    rsync(scene, site.folder, null),
    fetched,
  ]
  const rested = async (way: Way): Promise<Turn> => {
    await scene.rest()
    return turn(way, site)
  }
  const firsts = await alternate(ways, 1, rested)
  let turns = 0
  const singles = await alternate(ways, options.rounds, (way) => {
    if (turns++ % ways.length === 0) site.change()
    return rested(way)
  })
  const rows = await alternate(ways, 1, async (way) => {
    await way.prepare?.()
    await way.start().ended
    await scene.rest()
    const row: Turn[] = []
    while (row.length < IN_A_ROW) {
      site.change()
      row.push(await turn(way, site))
    }
    return row
  })
  const cases = {
    'one changed file': singles,
    [`${IN_A_ROW} changes in a row`]: rows.map((row) => row.flat()),
    'first copy': firsts,
  }
  const lines = Object.entries(cases).flatMap(([what, sides]) =>
    sides.map((each, i) => [i === 0 ? what : '', ways[i]?.name ?? '', ...cellsOf(each, sides[1] ?? [])]),
  )
  const head = [
    `${figure(options.files)} files`,
    'way',
    'readable, ms',
    'fastest – slowest',
    'command ended, ms',
    'kB',
    'readable ratio',
    'ended ratio',
    'bytes ratio',
  ]
  const met = ratiosOf(singles[0] ?? [], singles[1] ?? []).map((each) => each <= RATIO_MAX)
  const [readable, ended, bytes] = met.map((each) => (each ? 'met' : 'MISSED'))
  const verdict = `One changed file within ${RATIO_MAX} times rsync over ssh: until it is readable ${readable}, until the command ends ${ended}, bytes ${bytes}.`
  const isMet = met.every(Boolean)
  return { text: `${table(head, lines)}\n\n${verdict}`, isMet }
}

function cellsOf(turns: readonly Turn[], peer: readonly Turn[]): readonly (string | number)[] {
  const times = turns.map(({ readableMs }) => readableMs)
  return [
    medianOf(turns, 'readableMs'),
    `${figure(Math.min(...times))} – ${figure(Math.max(...times))}`,
    medianOf(turns, 'endedMs'),
    medianOf(turns, 'bytes') / 1000,
    ...ratiosOf(turns, peer),
  ]
}

function ratiosOf(turns: readonly Turn[], peer: readonly Turn[]): readonly number[] {
  return (['readableMs', 'endedMs', 'bytes'] as const).map((key) =>
    ratio(medianOf(turns, key), medianOf(peer, key)),
  )
}
