import t from 'tap'
import { absentVoterSource } from '../../../agent/wiring/finding-sources/absent-voters.ts'
import type { ConsensusStatus } from '../../../consensus/client.ts'
import type { Member } from '../../../discovery/membership/types.ts'

const MINUTE_MS = 60_000

t.test('a voter that stopped in order becomes a failure after ten minutes', async (t) => {
  let nowMs = 0
  let tell = (_member: Member, _previous: Member | undefined): void => {}
  const members = new Map<string, Member>()
  const set = (id: string, status: Member['status']): void => {
    const previous = members.get(id)
    const member = { id, name: id, status } as Member
    members.set(id, member)
    tell(member, previous)
  }
  const peers = [
    { id: 'n2', voter: true, cordoned: false },
    { id: 'cordoned', voter: true, cordoned: true },
    { id: 'learner', voter: false, cordoned: false },
    { id: 'unseen', voter: true, cordoned: false },
  ]
  const source = absentVoterSource(
    {
      client: { status: () => ({ peers }) as unknown as ConsensusStatus },
      membership: {
        get: (id) => members.get(id),
        onChange: (listener) => {
          tell = listener
          return () => {}
        },
      },
      peerNames: { get: () => undefined },
    },
    () => nowMs,
  )
  const failedAt = async (minutes: number): Promise<readonly string[] | undefined> => {
    nowMs = minutes * MINUTE_MS
    return (await source.find?.(new Map()))?.map(({ node, severity }) => `${node} ${severity}`)
  }
  set('n2', 'alive')
  t.same(await failedAt(9), [])
  t.same(await failedAt(60), ['unseen fail'])
  set('n2', 'left')
  t.same(await failedAt(69), ['unseen fail'], 'a reboot is no failure')
  t.same(await failedAt(70), ['n2 fail', 'unseen fail'])
  set('n2', 'alive')
  t.same(await failedAt(71), ['unseen fail'])
})
