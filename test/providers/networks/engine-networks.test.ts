import { EngineNetworks } from '../../../providers/networks/engine-networks.ts'
import { IDLE, LocalEngine } from '../../world/local-engine.ts'
import { t } from '../../world/tap.ts'

t.test(
  'a container that another group removes meanwhile does not fail the change of a network',
  async (t) => {
    const { docker, engine } = await LocalEngine.start()
    await docker.ask('POST /networks/create', { Name: 'back' })
    await docker.ask('POST /containers/create?name=web', { ...IDLE, HostConfig: { NetworkMode: 'back' } })
    const detach = () =>
      Array.fromAsync(new EngineNetworks(engine).detachAll('back', new AbortController().signal))
    const mend = docker.fail(/disconnect$/, 'refused')
    await t.rejects(detach(), /refused/)
    mend()
    docker.before(/disconnect$/, () => Object.assign(docker.container('web'), { isRemoving: true }))
    docker.fail(/disconnect$/, 'refused')
    t.same(await detach(), [])
  },
)
