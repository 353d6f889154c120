import { setTimeout as sleep } from 'node:timers/promises'
import { HelperContainers } from '../../../providers/helpers/containers.ts'
import { helperDefinition } from '../../../providers/helpers/definition.ts'
import { OneOffHelpers } from '../../../providers/helpers/one-off.ts'
import { keepResident } from '../../../providers/helpers/resident.ts'
import { LocalEngine } from '../../world/local-engine.ts'
import { t } from '../../world/tap.ts'

const { signal } = new AbortController()
const OWN = { kind: 'n1' }
const SPEC = { lifetime: 'one-off', image: 'idle:1', args: ['idle'], mounts: [] } as const

async function keep({ engine }: LocalEngine, name: string): Promise<void> {
  const containers = new HelperContainers(engine)
  await keepResident(containers, helperDefinition(name, { ...SPEC, labels: OWN }), signal, {
    replaces: await containers.list({ label: ['kind=n1'] }, signal),
  })
}

function oneOffs({ engine }: LocalEngine, mayWrite = false): OneOffHelpers {
  return new OneOffHelpers({ label: 'kind', owner: 'n1', mayWrite }, new HelperContainers(engine))
}

/** Starts an engine that runs a helper of this name, and has had no events since. */
async function running(name: string): Promise<LocalEngine> {
  const local = await LocalEngine.start()
  await local.run(name, { Labels: OWN })
  local.events.length = 0
  return local
}

/** Lets another client begin a removal, which takes the engine three seconds. */
async function removeSlowly({ docker }: LocalEngine, name: string): Promise<void> {
  void docker.container(name).turns.run(() => sleep(3000))
  void docker.ask(`DELETE /containers/${name}?force=1`)
  await sleep(10)
}

const changes = ({ events }: LocalEngine) => events.filter((event) => !/^(kill|die) /.test(event))

t.test('a resident helper starts only when its predecessor is gone, and is then left alone', async (t) => {
  const local = await running('old')
  await removeSlowly(local, 'old')
  await keep(local, 'new')
  await keep(local, 'new')
  t.same(changes(local), ['create new', 'destroy old', 'start new'])
})

t.test('a resident helper that is being removed is created again when it is gone', async (t) => {
  const local = await running('own')
  await local.end('own')
  await removeSlowly(local, 'own')
  await keep(local, 'own')
  t.same(changes(local), ['destroy own', 'create own', 'start own'])
})

t.test('the predecessor stays if the engine refuses the new definition', async (t) => {
  const local = await running('old')
  local.docker.fail(/create$/)
  await t.rejects(keep(local, 'new'), { code: 'DKR_REFUSED' })
  t.same(local.events, [])
})

t.test('a resident helper that is paused or stopped runs again', async (t) => {
  const local = await running('own')
  for (const verb of ['pause', 'kill']) {
    await local.docker.ask(`POST /containers/own/${verb}`)
    await keep(local, 'own')
  }
  t.same(changes(local), ['pause own', 'unpause own', 'start own'])
})

t.test('the first one-off helper removes the leftovers of its owner only', async (t) => {
  const local = await running('left')
  await local.run('foreign', { Labels: { kind: 'n1/moves' } })
  t.equal(await oneOffs(local).use('a', SPEC, signal, async () => 7), 7)
  t.same(changes(local).slice(2), ['destroy left', 'create a', 'destroy a'])
})

t.test('a failed removal is repeated, and spares the helpers in use', async (t) => {
  const local = await LocalEngine.start()
  const helpers = oneOffs(local)
  await helpers.use('busy', SPEC, signal, async () => {
    const mend = local.docker.fail(/^DELETE/)
    await helpers.use('stuck', SPEC, signal, async () => {})
    mend()
    await helpers.sweep(signal)
    t.same(local.events, ['create busy', 'create stuck', 'destroy stuck'])
  })
})

for (const mayWrite of [false, true])
  t.test(`an aborted helper ${mayWrite ? 'that may write is awaited' : 'is removed'}`, async (t) => {
    const [local, abort] = [await LocalEngine.start(), new AbortController()]
    const used = oneOffs(local, mayWrite).use('a', SPEC, abort.signal, async () => {
      if (mayWrite) await removeSlowly(local, 'a')
      abort.abort()
      abort.signal.throwIfAborted()
    })
    await t.rejects(used, { name: 'AbortError' })
    t.same(local.events, ['create a', 'destroy a'])
  })
