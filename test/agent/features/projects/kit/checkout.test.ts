import { chmodSync, existsSync, globSync, readFileSync, statSync } from 'node:fs'
import t, { type Test } from 'tap'
import { requestOf, WEB, WITH_DB } from '../api/server.ts'
import { TARGET } from '../backups/split-site.ts'
import { kitSite } from './site.ts'

const FILES = {
  'app/stack.yaml': `services:
  web:
    image: nginx:\${TAG}
    environment: { GREETING: "\${GREETING}" }
    volumes: [data:/data, ./start.sh:/start.sh:ro, ../shared/site.conf:/site.conf:ro]
  debug: { image: busybox, profiles: [debug] }
volumes: { data: }
`,
  'app/.env': 'GREETING=hello\nTAG=1',
  'app/start.sh': '#!/bin/sh\n',
  'shared/site.conf': 'listen 80;\n',
}

async function deployed(t: Test) {
  const site = await kitSite(t)
  site.files(FILES)
  chmodSync(site.at('app/start.sh'), 0o755)
  t.has(await site.type('deploy ~/app -f stack.yaml --profile debug --name shop -d'), { code: 0 })
  await site.finish()
  return { ...site, text: (path: string) => readFileSync(site.at(path), 'utf8') }
}

t.test('the folder deploys again without any option', async (t) => {
  const { type, at, text } = await deployed(t)
  t.match(await type('projects checkout shop ~/new/copy'), {
    code: 0,
    shown: /Wrote 4 files of version 1.*deploy \S+new\/copy\/app\n$/s,
  })
  for (const [path, written] of Object.entries(FILES))
    t.ok(text(`new/copy/${path}`).startsWith(written), path)
  t.same(
    ['', 'app/.env', 'app/start.sh', 'shared/site.conf'].map(
      (path) => statSync(at(`new/copy/${path}`)).mode & 0o777,
    ),
    [0o700, 0o600, 0o755, 0o644],
  )
  const { plan } = JSON.parse((await type('deploy ~/new/copy/app --dry-run --json')).shown)
  t.has(plan, {
    project: 'shop',
    from: 1,
    refusals: [],
    services: [{ action: 'unchanged' }, { action: 'unchanged' }],
  })
})

t.test('variables of the environment come back in .env', async (t) => {
  const { type, run, at } = await kitSite(t)
  const request = requestOf(`${WEB}    environment: [A=$A, B=$B]\n`, {}, { '.env': `B=\${A}!` })
  await run({ bundle: { ...request.bundle, variables: { A: 'a "$b"\nc' } } })
  await type('projects checkout shop ~/other')
  t.match(readFileSync(at('other/.env'), 'utf8'), /^A=.*\nB=/)
  t.has(JSON.parse((await type('deploy ~/other --dry-run --json')).shown).plan, {
    project: 'shop',
    services: [{ action: 'unchanged' }],
  })
})

t.test('it overwrites nothing, and writes nothing outside its folder', async (t) => {
  const { type, at, text, configure, backUp, repositories } = await deployed(t)
  t.match(await type('projects checkout shop ~/app'), { code: 1, shown: /not empty/ })
  t.match(await type('projects checkout shop ~/app/.env'), { code: 1, shown: /cannot take the files/ })
  t.equal(text('app/.env'), FILES['app/.env'])
  t.match(await type('projects checkout none ~/new'), { code: 1, shown: /no project "none"/ })
  await configure('shop', { to: TARGET }, {})
  await backUp()
  const { bundle } = repositories.get('n3/shop').manifests[0]
  bundle.writable = [{ key: 'folder:../..', files: [{ path: 'outside', base64: '', mode: 0o644 }] }]
  t.match(await type('projects checkout shop ~/new --backup b0'), { code: 1, shown: /no plain path/ })
  t.same([existsSync(at('new')), globSync(at('**/outside'))], [false, []])
})

t.test('it gives the files that run, those of a backup, and the settings of the last deploy', async (t) => {
  const site = await kitSite(t)
  const { type, deploy, at } = site
  const withSettings = `${WITH_DB}x-constellation:\n  deploy:\n    backup: { to: n3 }\n`
  const composeIn = async (flags: string, on = site): Promise<string> => {
    const folder = crypto.randomUUID()
    const { code, shown } = await on.type(`projects checkout shop ~/${folder}${flags}`)
    return code === 0 ? readFileSync(on.at(`${folder}/compose.yaml`), 'utf8') : shown
  }
  await deploy(WITH_DB)
  await site.configure('shop', { to: TARGET }, {})
  await deploy(withSettings)
  t.equal(site.record().versions.length, 1)
  t.equal(await composeIn(''), withSettings)
  await site.backUp()
  await type('recovery-kit ~/kit')
  const second = withSettings.replace('nginx', 'caddy')
  await deploy(second)
  await deploy(withSettings.replace('nginx', 'broken'), {}, / 3$/)
  t.same([await composeIn(''), await composeIn(' --backup b0')], [second, withSettings])

  const fresh = await kitSite(t, site.repositories)
  t.equal(await composeIn(` --kit ${at('kit')}`, fresh), withSettings)
  await fresh.type(`projects restore --all --kit ${at('kit')} --yes -d`)
  await fresh.finish()
  t.equal(await composeIn('', fresh), withSettings)
  await fresh.root('DELETE /api/v1/projects/shop')
  await fresh.finish()
  t.equal(await composeIn('', fresh), withSettings, 'a removed project has them in its backups')
})

t.test('a project that is called checkout stays reachable', async (t) => {
  const { type, run, at } = await kitSite(t)
  await run(requestOf(WEB), {}, 'checkout')
  for (const verb of ['', ' history', ' export', ' data', ' checkout ~/own'])
    t.has(await type(`projects checkout${verb}`), { code: 0 }, verb)
  t.ok(existsSync(at('own/compose.yaml')))
})
