import t from 'tap'
import { withoutAddress } from '../../../agent/findings/rules/raft.ts'
import { TABLES } from '../tables.ts'
import { silent } from './situations.ts'

/** What must not be in a remedy, what makes it safe, and why. */
const TRAPS: readonly (readonly [RegExp, RegExp | null, string])[] = [
  [/scripts\/|docs\//, null, 'the package has no such file'],
  [/system prune|container prune|volume prune/, null, 'it removes the waiting copies of run-once services'],
  [/\bprune\b|\brm -r|volume rm/, null, 'it may delete data, images or networks of a stopped project'],
  [/raft recover/, null, 'on a host that is only cut off it makes a second cluster'],
  [/constellation maint(?! enable --service)/, null, 'it takes the whole host out'],
  [/access enable/, /token/, 'a Traefik without a token gets no more routes'],
  [/--replace/, /lost|dead|reinstalled/, 'it sets the data of the host aside'],
  [/constellation init/, /first host/, 'on another host it founds a second cluster'],
  [/etcdctl defrag|restart them/, /one (host|member) at a time/, 'all at once cost the quorum'],
  [/dns adopt/, /replaces/, 'visitors of that name go elsewhere'],
]

t.test('no remedy costs visitors, data or the quorum when it is followed to the letter', async (t) => {
  const traps = [...TABLES.codes].flatMap(([code, { remedy }]) =>
    TRAPS.filter(([trap, guard]) => trap.test(remedy) && !guard?.test(remedy)).map(
      ([, , why]) => `${code}: ${why}`,
    ),
  )
  t.same(traps, [])
})

t.test('a lost quorum says what becomes of the floating address', async (t) => {
  const seen = (addresses: readonly string[], ...failed: string[]) =>
    silent(...failed).map((each) => withoutAddress(each, addresses).seen)
  t.match(
    seen(['10.0.0.50'], 'n2', 'n3').at(-1),
    /silent: n2, n3\. So nobody on this side has .*10\.0\.0\.50/,
  )
  t.notMatch(seen([], 'n2', 'n3').join(), /nobody/)
  t.notMatch(seen(['10.0.0.50'], 'n2').join(), /nobody/)
})
