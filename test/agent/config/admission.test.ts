import { join } from 'node:path'
import t from 'tap'
import { loadConfig } from '../tables.ts'

for (const command of ['[cosign, verify]', '/usr/bin/cosign verify --key k', '[""]'])
  t.test(`the admission command ${command} is refused`, async (t) => {
    const folder = t.testdir({ 'agent.yaml': `projects: { admission: { command: ${command} } }` })
    t.throws(
      () => loadConfig({ file: join(folder, 'agent.yaml'), flags: {}, env: {}, hostname: 'n1' }),
      /projects.admission.command: does not begin with the absolute path/,
    )
  })
