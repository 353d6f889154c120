import t from 'tap'
import { editedKey, judgeKey, type Key, type KeyDeploy } from './settings.ts'

const PLAIN: Key = { deploy: { on: ['n1'] } }
const edited = (key: Key, edit: string): Key | null => editedKey(key, edit, 'n3', ['/srv/a'])
const PROTECTED = edited(edited(PLAIN, 'standby'), 'backup')

t.test('an edit adds or deletes its lines, also those of a service', async (t) => {
  t.match(PROTECTED.deploy, { standby: true, standby_include: ['/srv/a'], backup: { to: 'n3' } })
  t.strictSame(edited(edited(PROTECTED, 'no-standby'), 'no-backup'), PLAIN)
  t.strictSame(
    edited({ deploy: {}, services: { web: { on: 'n2', standby: 'n3' } } }, 'no-standby').services,
    { web: { on: 'n2' } },
  )
  for (const edit of ['no-standby', 'no-backup', 'keep-less']) t.equal(edited(PLAIN, edit), null)
})

t.test('a deploy must follow the file, and lose nothing without a confirmation', async (t) => {
  const had = { snapshots: true, backups: true }
  const kinds = (written: Key, more: Partial<KeyDeploy> = {}): string[] =>
    judgeKey({
      before: PROTECTED,
      written,
      after: written,
      isDone: true,
      isConfirmed: false,
      had,
      ...more,
    }).map(({ kind }) => kind)
  t.same(kinds(PROTECTED), [])
  t.same(kinds(PROTECTED, { after: { deploy: { ...PROTECTED.deploy, on: ['n2'] } } }), ['changed'])
  t.same(kinds(edited(PROTECTED, 'no-backup')), [], 'the backups of a dropped target stay')
  for (const written of ['no-standby', 'keep-less'].map((edit) => edited(PROTECTED, edit))) {
    t.same(kinds(written), ['unconfirmed'])
    t.same(kinds(written, { isConfirmed: true }), [])
    t.same(kinds(written, { had: { snapshots: false, backups: false } }), [])
    t.same(kinds(written, { after: PROTECTED }), ['ignored'])
    t.same(kinds(written, { after: PROTECTED, isDone: false }), [])
  }
})
