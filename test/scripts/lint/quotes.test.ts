import t from 'tap'
import { quotedMessageProblems, quotedTestProblems } from '../../../scripts/lint/quotes.ts'

const file = (path: string, text: string) => new Map([[path, text]])

t.test('each fixed part of a quoted message must be in the source', async (t) => {
  const sources = file('a.ts', "warn('the disk ' +\n  'of', name, 'is full')")
  const quoted = [{ page: 'a.md', find: (text: string) => text.match(/.+/g) ?? [], atLeast: 1 }]
  const problemsOf = (text: string) => [...quotedMessageProblems(file('a.md', text), sources, quoted)]
  t.strictSame(problemsOf('the disk of … is full…'), [])
  t.match(problemsOf('the disk of … is slow'), [/"is slow"/])
  t.match(problemsOf(''), [/fewer than 1/])
})

t.test('a cited test must be in the cited file', async (t) => {
  const tests = file('test/a.test.ts', "t.test('a vote is stored')")
  const problemsOf = (text: string) => [...quotedTestProblems(file('a.md', text), tests)]
  t.strictSame(problemsOf('`test/a.test.ts` "a vote is stored"'), [])
  t.match(problemsOf('`test/a.test.ts` "a term is stored"'), [/a term is stored/])
  t.match(problemsOf('`test/b.test.ts` "a vote is stored"'), [/b\.test\.ts/])
})
