import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { Test } from 'tap'
import type { RecipientList } from '../../../../agent/features/projects/contract/secrets.ts'
import { dollars, domain } from '../../../providers/projects/templates/fixtures.ts'
import { sampleFor } from '../../../providers/sops/fixtures.ts'
import { until } from '../../../until.ts'
import { visit } from '../../retries/traefik.ts'
import type { startHosts } from '../projects/hosts.ts'
import type { Looks } from '../visitor.ts'
import type { Author } from './author.ts'

const SLOW = { timeout: 300_000 }
const site = (keys: string): string => `services:
  web:
    image: localhost/bb:1
    ports: ['80']
    stop_signal: SIGKILL
    ${keys}
`
const SERVES = "command: [httpd, -f, -h, /www]\n    volumes: ['./www:/www:ro']"

/** Projects that begin from a folder, from a template, and from a source. */
export async function otherBeginnings(
  t: Test,
  { n1, secret, cli }: Awaited<ReturnType<typeof startHosts>>,
  ann: Author,
  looks: Looks,
): Promise<void> {
  const { page } = ann
  const folderWith = (name: string, files: Record<string, string>): string => {
    const folder = join(dirname(n1.dataDir), name)
    for (const [path, text] of Object.entries(files)) {
      mkdirSync(dirname(join(folder, path)), { recursive: true })
      writeFileSync(join(folder, path), text)
    }
    return folder
  }
  const serves = (host: string, text: RegExp) =>
    until(async () => text.test((await visit({ host })).text), { within: 60_000, why: host })

  await t.test('a folder with an override file and a SOPS file', SLOW, async (t) => {
    await cli('secrets recipient')
    const { recipient } = await n1.json<RecipientList>(`/api/v1/recipients?token=${secret}`)
    const folder = folderWith('My Blog', {
      'compose.yaml': site(`${SERVES}\n    env_file: secret.env`),
      'compose.override.yaml': 'x-constellation: { deploy: { on: n1, domains: blog.example.com } }\n',
      'secret.env': await sampleFor(recipient, 'app.env'),
      'www/index.html': 'from the folder',
      '.git/config': '',
    })
    await ann.go('projects?tab=new')
    await page.setInputFiles('[name=folder]', folder)
    await ann.sees(/compose.yaml.*compose.override.yaml/, '.files')
    t.equal(await page.inputValue('[name=project]'), 'myblog')
    await ann.inspect(t, 'folder', looks)
    await ann.review(/blog.example.com\S* leads to web:80/)
    t.match(await ann.deploy(), /Done/)
    await ann.close()
    await serves('blog.example.com', /from the folder/)
    await ann.tab('Files')
    await ann.openFile('secret.env')
    await ann.sees('This file is encrypted with SOPS')
    t.equal(await ann.editor.count(), 0)
    await ann.inspect(t, 'sops', looks)
  })

  await t.test('a refusal that names an option of the command says where the page has it', SLOW, async () => {
    const folder = folderWith('seeded', {
      'compose.yaml': site("volumes: ['./data:/data']"),
      'data/seed': 'one',
    })
    await ann.go('projects?tab=new')
    await page.setInputFiles('[name=folder]', folder)
    await ann.sees(/seed/, '.files')
    await ann.press('Review and deploy')
    await ann.sees(/with --on; to begin empty, remove its files here.*x-constellation.deploy/s, '.mistakes')
    await ann.press('Discard')
    await ann.confirm('Discard')
  })

  await t.test('a template', SLOW, async (t) => {
    const folder = folderWith('template', {
      'template.toml': dollars(
        `[variables]\nmain = "#{domain}"\nkey = "#{password:32}"\n[config]\nenv = ["KEY=#{key}"]\n${domain('web', '#{main}')}`,
      ),
      'docker-compose.yml': site(
        "command: [sh, -c, 'busybox mkdir -p /www; echo key $KEY >/www/index.html; exec httpd -f -h /www']",
      ),
    })
    await ann.go('projects?tab=new')
    await page.fill('[name=project]', 'wiki')
    await ann.press('From a template')
    await page.setInputFiles('dialog [name=files]', [
      join(folder, 'template.toml'),
      join(folder, 'docker-compose.yml'),
    ])
    await ann.inspect(t, 'template', looks)
    await ann.confirm('Read the template', { domains: 'wiki.example.com' })
    await ann.openFile('compose.override.yaml')
    t.notMatch(await ann.text(), 'unpublish', 'these hosts have no tunnels, so Traefik needs the port')
    await ann.replace('deploy:', 'deploy:\n    on: n1')
    await ann.review(/wiki.example.com\S* leads to web:80/)
    t.match(await ann.deploy(), /Done/)
    await ann.close()
    await serves('wiki.example.com', /^key \w{32}$/m)
  })

  await t.test(
    'a project that follows a source is read-only, and shows the lines to commit',
    SLOW,
    async (t) => {
      await cli(
        `files push infra ${folderWith('infra', { 'compose.yaml': site(SERVES), 'www/index.html': '' })}`,
      )
      await cli('deploy --from infra . --name docs')
      await ann.go('projects/docs?tab=files')
      await ann.sees('read-only here, because the project follows infra')
      const before = await ann.text()
      await ann.editor.press('x')
      t.equal(await ann.text(), before)
      t.notMatch((await ann.actions()).join(), /deploy|Add a file/)
      await ann.inspect(t, 'follows', looks)
      await ann.tab('Summary')
      await ann.press('Add domains')
      await ann.confirm('Show the lines', { domains: 'docs.example.com' })
      await ann.sees(/Commit these lines to infra.*\+.*docs.example.com/, 'dialog')
      await ann.inspect(t, 'commit', looks)
      await ann.close()
      t.same(ann.complaints, [])
    },
  )
}
