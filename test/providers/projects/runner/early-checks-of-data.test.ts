import t from 'tap'
import { isCheckedEarly } from '../../../../providers/projects/runner/update/creating.ts'
import { projectOf, shapeOf } from '../data/records.ts'

t.test('after a takeover, only a service whose volumes have been initialised is checked early', async (t) => {
  const shape = await shapeOf({ db: ['db:/data'], cache: ['cache:/data'] })
  const data = shape.data.map((item) =>
    item.key === 'volume:cache' ? { ...item, scope: 'disposable' } : item,
  )
  const standby = { epochs: [{ number: 2, base: 'a snapshot' }] }
  const project = projectOf('shop', { ...shape, data }, { current: 1, standby })
  const isEarly = (name: string, ...volumes: string[]): boolean =>
    isCheckedEarly(
      { project, hasMovedIn: false },
      { name, definition: {}, data: volumes.map((each) => ({ key: `volume:${each}` })) },
    )
  t.ok(isEarly('db', 'db'))
  t.notOk(isEarly('mysql', 'mysql'), 'a new database')
  t.notOk(isEarly('mysql'), 'also with only the VOLUME of its image')
  t.notOk(isEarly('db', 'db17'), 'a new volume of a known service')
  t.notOk(isEarly('cache', 'cache'), 'a disposable volume begins empty on another host')
})
