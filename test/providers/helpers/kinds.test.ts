import t from 'tap'
import type { HelperDefinition } from '../../../providers/helpers/definition.ts'
import { definitionsOfAllKinds } from './kinds.ts'

const all = await definitionsOfAllKinds(t.testdir())
const WRITING = 'CHOWN FOWNER FSETID MKNOD SETFCAP'

function describe(
  definitions: typeof all,
  textOf: (definition: HelperDefinition) => string,
): Record<string, string> {
  return Object.fromEntries(
    Object.entries(definitions).map(([kind, definition]) => [kind, textOf(definition)]),
  )
}

function privilegesOf({ User, HostConfig: host = {} }: HelperDefinition): string {
  return [
    User === '0:0' ? 'root' : User,
    host.Privileged && 'privileged',
    !host.CapDrop?.includes('ALL') && 'default-capabilities',
    ...(host.CapAdd ?? []),
    !host.SecurityOpt?.includes('no-new-privileges') && 'new-privileges',
    host.SecurityOpt?.includes('apparmor=unconfined') && 'unconfined',
    host.NetworkMode !== 'none' && `network=${host.NetworkMode}`,
    host.PidMode && `pid=${host.PidMode}`,
    !host.ReadonlyRootfs && 'writable-image',
    !host.Mounts?.every(({ ReadOnly, Target }) => ReadOnly || Target === '/helper/socket') && 'writes',
  ]
    .filter(Boolean)
    .join(' ')
}

t.test('each kind has the name and the label by which other releases and the packages find it', async (t) => {
  const identityOf = ({ name, Labels = {} }: HelperDefinition): string =>
    `${name.replace(/[0-9a-f]{8,}$/, '*')} ${Object.entries(Labels)[0]?.join('=')}`
  t.strictSame(describe(all, identityOf), {
    guard: 'constellation-guard-* io.constellation.guard=n1',
    pools: 'constellation-pools-* io.constellation.pools=n1',
    link: 'constellation-link-* io.constellation.link=net',
    anchor: 'constellation-anchor-* io.constellation.anchor=n1',
    look: 'constellation-restic-* io.constellation.restic=n1',
    swap: 'constellation-restic-* io.constellation.restic=n1',
    mounting: 'constellation-names-* io.constellation.restic=n1/names',
    source: 'constellation-moves-* io.constellation.restic=n1/moves',
    target: 'constellation-moves-* io.constellation.restic=n1/moves',
    du: 'constellation-du-* io.constellation.disk-usage=n1',
    address: 'constellation-address-* io.constellation.address=n1',
    archive: 'constellation-data-* io.constellation.data-access=n1',
    placeholder: 'shop-db-1 com.docker.compose.project=shop',
  })
})

t.test('each kind that runs has these privileges and no others', async (t) => {
  const { archive: _archive, placeholder: _placeholder, ...running } = all
  t.strictSame(describe(running, privilegesOf), {
    guard: 'root network=host writes',
    pools: 'root default-capabilities SYS_ADMIN unconfined pid=host writes',
    link: 'root NET_RAW network=net',
    anchor: '65534:65534',
    look: 'root DAC_OVERRIDE',
    swap: `root DAC_OVERRIDE SYS_ADMIN ${WRITING} writes`,
    mounting: `root DAC_OVERRIDE SYS_ADMIN ${WRITING} unconfined writes`,
    source: 'root DAC_OVERRIDE SYS_ADMIN',
    target: `root DAC_OVERRIDE SYS_ADMIN ${WRITING} writes`,
    du: 'root DAC_OVERRIDE',
    address: 'root NET_ADMIN network=container:web',
  })
})

t.test('the engine restarts only the resident kinds', async (t) => {
  const restarted = Object.keys(all).filter((kind) => all[kind]?.HostConfig?.RestartPolicy?.Name === 'always')
  t.same(restarted, ['guard', 'pools', 'link', 'anchor'])
})
