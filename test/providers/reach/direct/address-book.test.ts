import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { AddressBook } from '../../../../providers/reach/direct/address-book.ts'

const SUBNET = '172.18.3.0/24'
const NONE = new Set<string>()
const runs = (count: number, name = 'run'): string[] =>
  Array.from({ length: count }, (_, at) => `${name} ${at}`)

t.test('living runs get different addresses of the upper half, until none is left', async (t) => {
  const book = new AddressBook(join(t.testdir(), 'book'))
  const living = new Set(runs(112))
  const given = [...living].map((run) => book.assign(run, SUBNET, living, new Set(['172.18.3.130'])))
  const expected = Array.from({ length: 112 }, (_, at) => `172.18.3.${128 + at}`).toSpliced(2, 1)
  t.same(given.slice(0, -1).sort(), expected)
  t.equal(given.at(-1), null)
})

t.test('an address returns only after all others, also across a restart', async (t) => {
  const path = join(t.testdir(), 'book')
  const book = new AddressBook(path)
  const first = runs(112).map((run) => book.assign(run, SUBNET, NONE, NONE))
  t.equal(new Set(first).size, 112)
  await book.save()
  const next = new AddressBook(path)
  t.equal(next.addressOf('run 7'), first[7])
  t.same(
    runs(3, 'later').map((run) => next.assign(run, SUBNET, new Set(['run 1']), NONE)),
    [first[0], first[2], first[3]],
  )
})

t.test('a damaged file counts as empty', async (t) => {
  const path = join(t.testdir(), 'book')
  for (const text of ['', '{', '{}', '[1,[2,3],["a"]]']) {
    writeFileSync(path, text)
    t.match(new AddressBook(path).assign('run', SUBNET, NONE, NONE), /^172\.18\.3\./)
  }
})
