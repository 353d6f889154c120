import { execFileSync } from 'node:child_process'
import t from 'tap'
import { carryExcluded } from '../../../providers/restic/helper/excluded.ts'

t.test('excluded files are carried into the restored data, and nothing else is', async (t) => {
  const cwd = t.testdir()
  const sh = (script: string): string => execFileSync('sh', ['-ec', script], { cwd, encoding: 'latin1' })
  sh(`mkdir -p outside new/video/family old/video/films old/video/family old/later/deep old/linked old/plain
    for file in video/films/a video/family/b later/deep/c.log linked/d.log plain/e kept.log db-wal "$(printf 'caf\\351.log')"
    do echo now >"old/$file"; done
    chmod 750 old/later; echo saved >new/kept.log; ln -s ../outside new/linked; ln -s /etc/passwd old/link.log`)
  const excludes = ['video/*', '!video/family', '**/*.log', '**/*-wal'].map((each) =>
    each.replace(/^!?/, '$&volumes/db/'),
  )
  for (const _ of ['once', 'again'])
    await carryExcluded([{ path: 'volumes/db', from: 'old', to: 'new' }], excludes, cwd)
  t.same(sh('find new outside ! -type d -printf "%y %p\\n" | LC_ALL=C sort').trim().split('\n'), [
    ...['f new/café.log', 'f new/kept.log', 'f new/later/deep/c.log', 'f new/video/films/a'],
    ...['l new/link.log', 'l new/linked'],
  ])
  t.equal(sh('cat new/kept.log; stat -c %a new/later'), 'saved\n750\n')
})
