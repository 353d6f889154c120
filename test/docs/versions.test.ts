import t from 'tap'
import { withVersions } from '../../scripts/reference/versions.ts'

t.test('each earlier release has a row with the features that forbid a downgrade to it', async (t) => {
  const changelog = ['0.100.1', '0.100.0', '0.7.0', '0.6.0', '0.3.0'].map((each) => `## ${each}\n`).join('')
  const block = '<!-- downgrades from scripts/docs.ts -->\n<!-- end -->'
  const rows = withVersions(block, changelog).match(/^\| \d.*/gm) ?? []
  t.equal(rows.length, 3)
  t.equal(rows[0], '| 0.100.0 | no restriction |')
  t.match(rows[1], /^\| 0\.7\.0, 0\.6\.0 \| renamed data; /, 'releases of one level share a row')
  t.equal(rows[2], '| 0.3.0 | standbys; anything in the rows above |')
})
