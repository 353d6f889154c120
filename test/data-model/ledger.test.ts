import t from 'tap'
import type { AccountEntry } from '../../providers/projects/data/account/account.ts'
import { type Find, Ledger } from './ledger.ts'
import { commandsIn, judgeWayOut } from './ways-out.ts'

const POOL = '/data/.pools/shop.1'
const placeOf = (state: AccountEntry['state'], place: AccountEntry['place'], id = '3f9a01c2d4') =>
  ({ id, node: 'n1', state, place, keptBecause: null }) as AccountEntry
const inVolume: Find = { place: placeOf('other', { volume: 'shop_a1_replaced_1' }), path: '/volumes/x/p1.1' }
const inPool = (path: string): Find => ({
  place: placeOf('live', { pool: 'shop.1' }),
  path: `${POOL}/btrfs/${path}/p1.1`,
})
const inTrash: Find = {
  place: placeOf('trash', { path: '/data/.trash/shop/1/data' }),
  path: '/data/.trash/shop/1/data/p1.1',
}
const isInTrash = ({ state }: AccountEntry): boolean => state === 'trash'

/** A ledger with one marker, which the last audit has found there. */
function ledgerWith(find: Find, facts: { isInFolder?: boolean; wasLive?: boolean } = {}): Ledger {
  const ledger = new Ledger()
  ledger.add('p1.1', { store: 'a1', isInFolder: false, wasLive: true, ...facts })
  ledger.adopt(new Map([['p1.1', [find]]]), new Set())
  return ledger
}

/** Whether the ledger misses its marker once no place has it. */
function misses(ledger: Ledger, places: readonly AccountEntry[] = []): boolean {
  return ledger.missing([...ledger.entries.values()], new Map(), places).length > 0
}

t.test('a marker may go only with a trash that a confirmed prompt has named', async (t) => {
  t.ok(misses(ledgerWith(inVolume)), 'unasked')
  const named = ledgerWith(inVolume)
  named.confirm('Deletes:\n  n1  the volume "shop_a1_replaced_1"', isInTrash)
  t.ok(misses(named), 'named, but deleted at once')
  const other = ledgerWith(inTrash)
  other.confirm('Deletes:\n  0123456789  /data/.trash/shop/1/data2', isInTrash)
  t.ok(misses(other), 'in the trash, but the prompt has named another entry')
  const emptied = ledgerWith(inTrash)
  emptied.confirm('Deletes:\n  3f9a01c2d4  n1', isInTrash)
  t.notOk(misses(emptied))
  emptied.adopt(new Map([['p1.1', [inTrash]]]), new Set())
  t.ok(misses(emptied), 'a confirmation counts for one step')
})

t.test('a pool names the volumes in it, but not the folders of the user', async (t) => {
  const after = (prompt: string, isInFolder: boolean): boolean => {
    const ledger = ledgerWith(inPool('live-1'), { isInFolder })
    ledger.confirm(prompt, () => true)
    return misses(ledger)
  }
  t.notOk(after('the pool "shop.1"', false))
  t.ok(after('the pool "shop.1", 4a1 kB', true))
  t.ok(after('the pool "shop.1"\n  ./a1.replaced-7\nSpares: n1\n  ./a1', true))
  t.notOk(after('the pool "shop.1" with ./a1', true))
})

t.test('only snapshots that routine thins out may go unasked, and only while their pool stays', async (t) => {
  const { place } = inPool('')
  t.notOk(misses(ledgerWith(inPool('snapshots/1-7.replaced')), [place]))
  t.ok(misses(ledgerWith(inPool('snapshots/1-7.replaced')), []))
  t.ok(misses(ledgerWith(inPool('snapshots/1-7.unsent')), [place]))
  t.ok(misses(ledgerWith(inPool('live-1')), [place]))
})

t.test('a place with a marker that was never live is not offered as replaced', async (t) => {
  const offers = (wasLive: boolean, change: Partial<AccountEntry>) =>
    ledgerWith(inVolume, { wasLive }).judgeOffers(
      new Map([['p1.1', [{ ...inVolume, place: { ...inVolume.place, ...change } }]]]),
    )
  t.match(offers(false, { state: 'replaced' }), [{ rule: 'listed', kind: 'unproved' }])
  t.same(offers(true, { state: 'replaced' }), [])
  t.same(offers(false, { state: 'other' }), [])
})

t.test('the commands of a refusal are found, and one without any breaks the rule', async (t) => {
  const text = `constellation: "trial" is a copy; run \`sudo cp -a /a/. /b\`, or give it up
This command is accepted:
  sudo constellation deploy ./trial --on n1  # shares the data
To go back, run: constellation projects rollback trial. Or wait`
  t.same(commandsIn(text), [
    'cp -a /a/. /b',
    'constellation deploy ./trial --on n1',
    'constellation projects rollback trial',
  ])
  t.same(judgeWayOut('it', text), [])
  t.same(judgeWayOut('it', 'constellation: nothing has changed; add --yes'), [])
  t.match(judgeWayOut('it', 'constellation: that is refused'), [{ rule: 'way-out', kind: 'none' }])
})
