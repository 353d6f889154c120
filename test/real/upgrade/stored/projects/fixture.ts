import { readFileSync, writeFileSync } from 'node:fs'
import type { Project } from '../../../../../providers/projects/model/project.ts'
import type { CopyReport, MoveReport } from '../../../../../providers/projects/model/report.ts'
import type { PoolReport } from '../../../../../providers/projects/model/standby.ts'
import type { Node } from '../../../../../providers/projects/schedule/cluster.ts'
import { fixturePath } from '../fixture.ts'

/** The releases whose projects are kept as fixtures. */
export const PROJECTS_COMMITS = { '0.7.0': 'eeb878ce', '0.8.0': '7058a409' } as const

/** Returns the commit that a script was given. Prints the usage and exits unless it is one of `PROJECTS_COMMITS`. */
export function commitArgument(): string {
  const [commits, commit]: [string[], string?] = [Object.values(PROJECTS_COMMITS), process.argv[2]]
  if (commit !== undefined && commits.includes(commit)) return commit
  process.stderr.write(`usage: npx node ${process.argv[1]} ${commits.join('|')}\n`)
  process.exit(64)
}

/** The cluster at the beginning of one step of a move. */
export interface MoveMoment {
  readonly step: string
  readonly nowMs: number
  readonly nodes: readonly Node[]
  /** The records of one project, the main one first. */
  readonly projects: readonly Project[]
  readonly reports: readonly CopyReport[]
  readonly pools: readonly PoolReport[]
  /** By the name of the record. */
  readonly moves: Readonly<Record<string, MoveReport>>
}

/** One move, as the scheduler of an earlier release has taken it from its beginning to its end. */
export interface StoredMove {
  readonly moments: readonly MoveMoment[]
  /** What the target has reported, by `RECORD/STATE`. */
  readonly answers: Readonly<Record<string, MoveReport>>
  readonly end: readonly Project[]
}

/** What two hosts of that release have stored after the story of `make.ts`. */
export interface StoredProjects {
  /** By their keys. */
  readonly records: Readonly<Record<string, unknown>>
  /** The last content of each file that was ever in `.marks`, by `NODE/PROJECT/FILE`. */
  readonly marks: Readonly<Record<string, unknown>>
  /** Of the project `restored`, as restic shows it. */
  readonly backup: {
    readonly snapshots: readonly { readonly id: string; readonly time: string; readonly tags: string[] }[]
    readonly manifest: unknown
  }
  /** Of the project `pooled`: the names of its snapshots, and its `items.json`. */
  readonly pool: { readonly snapshots: readonly string[]; readonly index: Readonly<Record<string, string>> }
  /** From 0.8.0 on: the `names.json` in the pool of the project `declared`. */
  readonly givenNames?: Readonly<Record<string, string>>
}

export function readFixture<T>(name: string): T {
  return JSON.parse(readFileSync(fixturePath(name), 'utf8'))
}

/** Writes JSON in which each value at this depth is one line, so that a record does not take hundreds. */
export function writeFixture(name: string, fixture: object, depth: number): void {
  const textOf = (value: unknown, level: number): string => {
    if (level === depth || typeof value !== 'object' || value === null) return JSON.stringify(value)
    const isList = Array.isArray(value)
    const lines = Object.entries(value).map(
      ([key, each]) =>
        `\n${' '.repeat(level + 1)}${isList ? '' : `${JSON.stringify(key)}: `}${textOf(each, level + 1)}`,
    )
    return `${isList ? '[' : '{'}${lines.join(',')}\n${' '.repeat(level)}${isList ? ']' : '}'}`
  }
  writeFileSync(fixturePath(name), `${textOf(JSON.parse(JSON.stringify(fixture)), 0)}\n`)
}
