import t from 'tap'
import { HelperContainers } from '../../../providers/helpers/containers.ts'
import { helperDefinition } from '../../../providers/helpers/definition.ts'
import { OneOffHelpers } from '../../../providers/helpers/one-off.ts'
import { keepResident } from '../../../providers/helpers/resident.ts'
import { FakeEngine, refusal } from './fake-engine.ts'

const { signal } = new AbortController()
const OWN = { kind: 'n1' }
const SPEC = { lifetime: 'one-off', mounts: [] } as const

async function keep(engine: FakeEngine, name: string): Promise<void> {
  const containers = new HelperContainers(engine)
  const definition = helperDefinition(name, { lifetime: 'resident', labels: OWN, mounts: [] })
  await keepResident(containers, definition, signal, {
    replaces: await containers.list({ label: ['kind=n1'] }, signal),
  })
}

function oneOffs(engine: FakeEngine, mayWrite = false): OneOffHelpers {
  return new OneOffHelpers({ label: 'kind', owner: 'n1', mayWrite }, new HelperContainers(engine))
}

function refuse(engine: FakeEngine, refused: string): void {
  engine.before = (call) => {
    if (call === refused) throw refusal(500)
  }
}

/** Has the engine answer that it is removing a container already, which takes it three inspections. */
function removeSlowly(engine: FakeEngine, name: string): void {
  let looks = 0
  engine.before = (call) => {
    if (call === `remove ${name}`) throw refusal(409)
    if (call !== `inspect ${name}` || ++looks < 3) return
    engine.containers.delete(name)
    engine.changes.push(`gone ${name}`)
  }
}

t.test('a resident helper starts only when its predecessor is gone, and is then left alone', async (t) => {
  const engine = new FakeEngine()
  engine.add('old', OWN)
  removeSlowly(engine, 'old')
  await keep(engine, 'new')
  await keep(engine, 'new')
  t.same(engine.changes, ['create new', 'gone old', 'start new'])
})

t.test('a resident helper that is being removed is created again when it is gone', async (t) => {
  const engine = new FakeEngine()
  engine.add('own', OWN, { Running: false, Paused: false, Status: 'removing' })
  removeSlowly(engine, 'own')
  await keep(engine, 'own')
  t.same(engine.changes, ['gone own', 'create own', 'start own'])
})

t.test('the predecessor stays if the engine refuses the new definition', async (t) => {
  const engine = new FakeEngine()
  engine.add('old', OWN)
  refuse(engine, 'create new')
  await t.rejects(keep(engine, 'new'), { status: 500 })
  t.same(engine.changes, [])
})

t.test('a resident helper that is paused or stopped runs again', async (t) => {
  const engine = new FakeEngine()
  for (const isPaused of [true, false]) {
    engine.add('own', OWN, { Running: isPaused, Paused: isPaused })
    await keep(engine, 'own')
  }
  t.same(engine.changes, ['unpause own', 'start own'])
})

t.test('the first one-off helper removes the leftovers of its owner only', async (t) => {
  const engine = new FakeEngine()
  engine.add('left', OWN)
  engine.add('foreign', { kind: 'n1/moves' })
  t.equal(await oneOffs(engine).use('a', SPEC, signal, async () => 7), 7)
  t.same(engine.changes, ['remove left', 'create a', 'remove a'])
})

t.test('a failed removal is repeated, and spares the helpers in use', async (t) => {
  const engine = new FakeEngine()
  const helpers = oneOffs(engine)
  await helpers.use('busy', SPEC, signal, async () => {
    refuse(engine, 'remove stuck')
    await helpers.use('stuck', SPEC, signal, async () => {})
    engine.before = () => {}
    await helpers.sweep(signal)
    t.same([...engine.containers.keys()], ['busy'])
  })
})

t.test('an aborted helper is removed, and one that may write is awaited', async (t) => {
  for (const mayWrite of [false, true]) {
    const [engine, abort] = [new FakeEngine(), new AbortController()]
    if (mayWrite) removeSlowly(engine, 'a')
    const used = oneOffs(engine, mayWrite).use('a', SPEC, abort.signal, async () => {
      abort.abort()
      abort.signal.throwIfAborted()
    })
    await t.rejects(used, { name: 'AbortError' })
    t.same(engine.changes, ['create a', mayWrite ? 'gone a' : 'remove a'])
  }
})
