import t from 'tap'
import { dataChanges } from '../../../../providers/projects/data/changes.ts'
import { usualPlace } from '../../../../providers/projects/data/places.ts'
import { shapeOf } from './records.ts'

type File = Parameters<typeof shapeOf>

/** What the plan says when the data of one file exist, with those of these keys, and another file is deployed. */
async function plan(before: File, after: File, ofImages: readonly string[] = []) {
  const [old, next] = await Promise.all([shapeOf(...before), shapeOf(...after)])
  const items = [...old.data.filter(({ scope }) => scope === 'local'), ...ofImages.map((key) => ({ key }))]
  const places = Object.fromEntries(items.map((item) => [item.key, usualPlace('shop', item, '/d')]))
  const { refusals, notes } = dataChanges(old, next, [{ places }])
  return [...refusals.map(({ message }) => `no: ${message}`), ...notes.map(({ message }) => message)]
}

t.test('a service never gets an empty place where it had its data', async (t) => {
  const before: File = [{ db: ['db:/data'] }]
  const instead = /^no: .* would take the place of the volume "db"/
  const afters: File[] = [
    [{ db: ['other:/data'] }],
    [{ db: ['./db:/data'] }],
    [{ db: ['/data'] }],
    [{ db: ['other:/elsewhere'] }],
    [{ pg: ['pg:/elsewhere'] }],
    [{ db: ['db:/old', 'other:/data'] }],
  ]
  for (const after of afters) t.match((await plan(before, after))[0], instead, JSON.stringify(after))
  t.match(await plan(before, [{ db: ['db:/data'] }, { volumes: { db: { name: 'x' } } }]), [
    /^no: .* another name/,
  ])
})

t.test('anonymous volumes belong to the name of their service', async (t) => {
  const ofImage = ['anonymous:db:/data']
  t.same(await plan([{ db: [] }], [{ db: [] }], ofImage), [])
  t.match(await plan([{ db: [] }], [{ pg: [] }], ofImage), [/^no: the service "pg" would begin without/])
  t.match((await plan([{ db: ['/data'] }], [{ pg: ['/data'] }]))[0], /^no: /)
  t.match(
    (await plan([{ db: [] }], [{ db: ['db:/data'] }], ofImage))[0],
    /^no: the volume "db" would take the place/,
  )
  t.match(await plan([{ db: [], web: [] }], [{ web: [] }], ofImage), [
    /^the volume of "db" .* no longer used/,
  ])
})

t.test('data that go on are not refused', async (t) => {
  const before: File = [{ db: ['db:/data', './files/a:/a', './files/b:/b'] }]
  t.same(await plan(before, before), [])
  t.same(await plan(before, [{ pg: ['db:/data', './files:/files'] }]), [])
  t.same(await plan([{ db: ['./files:/files'] }], [{ db: ['./files/a:/a'] }]), [])
  t.same(
    await plan([{ db: ['db:/data'] }], [{ db: ['new:/data'] }, { volumes: { new: { name: 'shop_db' } } }]),
    [],
  )
})

t.test('the plan names what is new, moved, dropped or no longer local', async (t) => {
  const before: File = [{ db: ['db:/data'], web: [] }]
  t.same(await plan(before, [{ db: ['db:/data', 'logs:/logs'] }]), [
    'the volume "logs" is new, and begins empty',
  ])
  t.same(await plan(before, [{ db: ['db:/other'] }]), ['the volume "db" is no longer mounted at "db:/data"'])
  t.same(await plan(before, [{ db: [] }]), ['the volume "db" is no longer used'])
  t.match(await plan(before, [before[0], { 'x-constellation': { disposable: ['db'] } }]), [
    /is now disposable/,
  ])
})
