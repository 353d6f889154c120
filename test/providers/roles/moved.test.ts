import t from 'tap'
import type { HostPort } from '../../../discovery/host-port.ts'
import { requireUnmoved } from '../../../providers/roles/replication/moved.ts'
import { service } from '../../discovery/catalog/fixtures.ts'
import { ACCESS } from './fixtures.ts'

const tunnels = [{ containerPort: 1, address: '198.18.0.1', port: 8600, why: 'unpublished' }] as const
const source = { kind: 'docker', id: 'c', name: 'db-1' } as const
const [plain, tunnelled, hidden] = [{}, { source, tunnels }, { source }].map((more) =>
  service('db', { address: '10.0.0.1', port: 1, ...more }),
)
const look = (copy: typeof plain, name: string, isOpen: boolean) =>
  requireUnmoved(
    copy as NonNullable<typeof plain>,
    [{ port: 1, name }],
    ACCESS,
    async (_: HostPort) => isOpen,
  )

t.test('a member has moved if its address in the set leads nowhere', async (t) => {
  for (const [copy, name, isOpen, message] of [
    [
      plain,
      '10.0.0.9:1',
      false,
      /^the set knows it as 10.0.0.9:1, but it is at 10.0.0.1:1 now; go back, or follow/,
    ],
    [plain, '198.18.0.1:8513', false, /as 198.18.0.1:8513, but it is at 10.0.0.1:1 now/],
    [tunnelled, '198.18.0.1:8513', true, /as 198.18.0.1:8513, but it is at 198.18.0.1:8600 now/],
    [hidden, '198.18.0.1:8513', false, /as 198.18.0.1:8513, but other hosts do not reach its port 1/],
  ] as const)
    await t.rejects(look(copy, name, isOpen), { code: 'ROL_MOVED', message })
})

t.test("an address of the operator's own is spared", async (t) => {
  await t.resolves(look(plain, '100.64.0.1:1', true))
  await t.resolves(look(plain, 'db1.example.com:1', false))
  for (const name of ['', '10.0.0.1:1']) await t.resolves(look(plain, name, false))
})
