import { readFileSync } from 'node:fs'
import t from 'tap'
import { ROWS } from '../lab/rows/all.ts'
import { chooseShare } from './choice.ts'
import { allEntries } from './list.ts'
import { divide, JOBS } from './shares.ts'
import { resultOf, stepsOf } from './steps.ts'

const entry = (name, kind = 'lab', tier = null) => ({ name, kind, args: [name], tier })
const namesOf = ({ entries }) => entries.map(({ name }) => name)

t.test('each test of the repository is in the core or in one share', async (t) => {
  const entries = allEntries()
  const times = JSON.parse(readFileSync('test/ci/times.json', 'utf8'))
  const { core, shares } = divide(entries, times)
  const names = [...core, ...shares].flatMap(namesOf)
  t.same(names.toSorted(), [...new Set(namesOf({ entries }))].sort())
  for (const name of [
    'test/ci/ci.test.ts',
    'test/real/nat.test.ts',
    'test/packages/npm.trial.ts',
    'lab readme',
  ])
    t.ok(names.includes(name), name)
  t.ok(shares.length <= 26, `with ${shares.length} shares, each test still has its turn soon`)
  const words = entries.flatMap(({ args }) => args)
  t.same(
    ROWS.filter(({ name }) => words.filter((word) => word === name).length !== 1),
    [],
    'each row is played once',
  )
  t.same(
    ['busy', 'starved', 'split-miniflux'].map(
      (row) => JOBS[entries.find(({ args }) => args.includes(row)).kind],
    ),
    [1, 1, 1],
    'no lab plays beside busy loops, or beside agents that must return within a lease',
  )
  t.same(
    Object.keys(times).filter((name) => !names.includes(name)),
    ['npm test'],
    'no time is of a test that is gone',
  )
})

t.test('shares are filled by time, and a new test is in the core', async (t) => {
  const times = { fixed: 5, a: 550, b: 580, c: 480, d: 550, e: 550, f: 70, huge: 1160 }
  const { core, shares } = divide(
    [...Object.keys(times), 'new'].map((name) => entry(name, 'lab', name === 'fixed' ? 'simulation' : null)),
    times,
  )
  t.same([...core, ...shares].map(namesOf), [
    [],
    ['fixed'],
    ['new'],
    ['huge', 'b', 'a'],
    ['d', 'c', 'f'],
    ['e'],
  ])
})

t.test('the shares that the changes affect take turns, and else all do', async (t) => {
  const shares = ['lab backup-kit', 'test/real/nat.test.ts', 'test/real/restic-faults.test.ts'].map(
    (name) => ({ name, entries: [entry(name)] }),
  )
  const chosen = (...changed) => [0, 1, 2].map((turn) => shares.indexOf(chooseShare(shares, changed, turn)))
  t.same(chosen('README.md'), [0, 1, 2])
  t.same(chosen('README.md', 'providers/restic/helper/tasks.ts'), [0, 2, 0])
  t.same(chosen('test/real/nat.test.ts'), [1, 1, 1])
})

t.test('a step that dies or plays nothing fails, and only what has passed gets a time', async (t) => {
  const entries = [entry('a.ts', 'long'), entry('b.ts', 'long')]
  const [build, step] = stepsOf(entries, entries)
  for (const [output, code, failed] of [
    ['3 passed, 0 failed\n', 0, 0],
    ['3 passed, 0 failed\n', 1, 1],
    ['0 passed, 0 failed\n', 0, 1],
    ['3 passed, 0 failed\nand more\n', 0, 1],
    ['', null, 1],
  ])
    t.equal(resultOf(step, output, code, 9).failed, failed, JSON.stringify([output, code]))
  t.same(
    [0, 1].map((code) => resultOf(build, '', code, 9).failed),
    [0, 1],
  )
  const output =
    'ok        1.5 s    0.9 s CPU  a.ts\nFAILED    2.0 s    1.1 s CPU  b.ts\n\nfailed:\n  b.ts\n    not ok 1 - x\n      diff\n        -  true\n         1\n\n3 passed, 2 failed\n'
  t.same(resultOf(step, output, 1, 9), {
    passed: 3,
    failed: 2,
    failures: ['long tests: 3 passed, exit code 1', '  b.ts', '    not ok 1 - x', '        -  true'],
    seconds: { 'a.ts': 1.5 },
  })
})
