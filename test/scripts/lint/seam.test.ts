import t from 'tap'
import { seamProblems } from '../../../scripts/lint/seam.ts'

const problemsOf = (source: string) => [
  ...seamProblems(new Map([['agent/a.ts', source]]), { 'agent/a.ts': ['listed'] }),
]

t.test('a way out of the world, and state that agents would share, are refused', async (t) => {
  const refused = {
    "import cluster from 'node:cluster'": /uses node:cluster/,
    "const { connect } = await import('node:http2')": /uses node:http2/,
    "const sqlite = process.getBuiltinModule('node:wasi')": /uses node:wasi/,
    "const { status } = spawnSync('ip')": /waits for a program/,
    'let count = 0': /keeps state in count/,
    'export const pending = new Map<string, Promise<void>>()': /keeps state in pending/,
    'const queue = new SerialQueue()': /keeps state in queue/,
  }
  for (const [source, problem] of Object.entries(refused)) t.match(problemsOf(source), [problem], source)
})

t.test('what the world covers is allowed', async (t) => {
  const allowed = [
    "import { connect } from 'node:net'",
    "import type { Worker } from 'node:cluster'",
    "const PERMISSION = 'node:read'",
    'const listed = new Map()',
    'const known = new WeakMap()',
    "const NAMES = new Set(['a'])",
    '  let local = 0',
  ]
  for (const source of allowed) t.strictSame(problemsOf(source), [], source)
})
