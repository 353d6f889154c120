import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import t from 'tap'
import { type Command, type KeyRecord, REVOKED_PREFIX } from '../../../../consensus/client.ts'
import { encodeLogRecord } from '../../../../consensus/state/codec.ts'
import { restoreCrc } from '../../../../consensus/state/restore.ts'
import { Machine } from '../../../consensus/state/machine.ts'
import { lacksCommit, unpack } from '../../../real/upgrade/old-release.ts'
import { harness } from '../../http/harness.ts'
import { archiveOf, folder, META, recordsOf } from './fixtures.ts'

const EXPIRING = { key: 'year', value: Buffer.from('1'), flags: 0n, ttlMs: 1000 }

function restore(machine: Machine, records: readonly KeyRecord[]): readonly string[] {
  for (const key of ['b', 'gone']) machine.set(key, 'before')
  machine.apply({ type: 'restore.begin', id: 'r' })
  machine.apply({ type: 'restore.part', id: 'r', part: 0, records })
  machine.apply({ type: 'restore.commit', id: 'r', parts: 1, crc: restoreCrc(records, 0) })
  return [...machine.changes.keys]
}

for (const commit of ['d3eb4e1', 'd44af02d']) {
  t.test(`beside the code of ${commit}`, { skip: lacksCommit(commit) }, async (t) => {
    const source = await folder(t)
    unpack(commit, source, 'ours')
    const { writeArchive, readArchive } = await import(join(source, 'agent/snapshot/archive.ts'))
    const { StateMachine } = await import(join(source, 'consensus/state/state-machine.ts'))
    const { decodeLogRecord } = await import(join(source, 'consensus/state/codec.ts'))
    const oldMachine = (): Machine => Object.assign(new Machine(), { state: new StateMachine() })

    const { app } = harness()
    t.teardown(() => app.close())
    const payload = await buffer(writeArchive(META, recordsOf('a', 'b')))
    const answer = await app.inject({ method: 'PUT', url: '/api/v1/snapshot', payload })
    t.match(answer.body, '"ttl-keys","outcome":"absent","detail":"release 0.1.0')
    t.equal((await app.inject('/v1/kv/b?raw')).body, 'bb', 'we restore its archive')

    const { records } = await readArchive(await archiveOf([...recordsOf('a'), EXPIRING, ...recordsOf('z')]))
    t.same(
      restore(oldMachine(), [...records]),
      ['b', 'gone', 'a', 'z'],
      'it restores the lasting keys of ours',
    )

    const [theirs, ours] = [oldMachine(), new Machine()]
    const odd = [...recordsOf('z', 'b', `${REVOKED_PREFIX}x`, 'z', 'a'), EXPIRING]
    t.same(restore(ours, odd), restore(theirs, odd))
    t.strictSame(ours.state.kvList(''), theirs.state.kvList(''), 'both apply a plain restore alike')

    const command: Command = { type: 'restore.beginFull', id: 'r' }
    const entry = encodeLogRecord({ at: 0, origin: 'o', sequence: 1, acknowledged: 0, command })
    t.throws(() => decodeLogRecord(entry), /unknown record format/, 'it stops at a full restore')
    ours.apply(command)
    await t.rejects(StateMachine.restore(ours.state.snapshot()), /unknown kind/)
  })
}
