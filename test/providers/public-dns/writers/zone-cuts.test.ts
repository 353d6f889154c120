import t from 'tap'
import { digShort } from '../../../real/dns-tools.ts'
import { BIND_MISSING, startBind } from '../servers/bind.ts'
import { at, create, failures, kinds, move, ONE, signal, TWO, write } from './steps.ts'

const APP = at('app')
const needsBind = { skip: BIND_MISSING }

for (const transfer of [true, false]) {
  const how = `${transfer ? 'with' : 'without'} transfers`

  t.test(`nothing is written where a child zone on the same server answers, ${how}`, needsBind, async (t) => {
    const bind = await startBind({ transfer, others: { [at('child')]: '' } })
    t.teardown(() => bind.stop())
    const names = [at('child'), at('*.child'), at('a.wiki.child'), APP]
    const refusals = await write(
      bind.writer(),
      names.map((name) => create(name, ONE)),
    )
    t.strictSame(kinds(refusals), ['conflict', 'conflict', 'conflict'])
    t.strictSame(await Promise.all(names.map(bind.addresses)), [[], [], [], [ONE]])
  })

  t.test(`a subdomain is written in the zone around it, ${how}`, needsBind, async (t) => {
    const lines = ['* CNAME other.example.', 'away NS ns.other.example.']
    const bind = await startBind({ transfer, lines, grants: `grant agent subdomain ${APP} A AAAA TXT;` })
    t.teardown(() => bind.stop())
    t.equal(await failures(bind.writer({ zone: APP })), '')
    const writer = bind.writer({ zone: APP })
    t.strictSame(await write(writer, [create(APP, ONE), create(`*.${APP}`, ONE)]), [])
    t.strictSame(await write(writer, [move(`*.${APP}`, ONE, TWO)]), [])
    t.strictSame(await digShort(bind.port, `wiki.${APP}`), [TWO])
    const { records, isWhole } = await writer.read([APP, `*.${APP}`], signal)
    t.strictSame([isWhole, records.map(({ owner }) => owner)], [transfer, ['home', 'home']])
    t.match(await failures(bind.writer({ zone: at('a.away') })), /^zone: .*no authority/)
  })
}

t.test('names that stand are searched for child zones a few at a time', needsBind, async (t) => {
  const labels = ['closed', ...Array.from({ length: 30 }, (_, i) => `host-${i}`), 'child']
  const others = { [at('child')]: '', [at('closed')]: 'allow-query { none; };' }
  const bind = await startBind({ others, lines: labels.map((label) => `${label} A ${ONE}`) })
  t.teardown(() => bind.stop())
  const writer = bind.writer()
  const seesChild = async () =>
    (await writer.read(labels.map(at), signal)).records.some(
      ({ name, type }) => name === at('child') && type === 'NS',
    )
  t.strictSame([await seesChild(), await seesChild(), await seesChild()], [false, true, true])
  t.equal(bind.faults.requests.read, 3 * 17)
})
