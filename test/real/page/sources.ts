import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import type { Cluster } from '../cluster.ts'
import { startCommand } from '../command.ts'
import { Repository, serveGitOverHttp } from '../files/git-server.ts'
import type { Visitor } from './visitor.ts'

/** A source from git on three hosts, two of which write it into a folder. */
export async function followedSource(t: Test, cluster: Cluster, visitor: Visitor): Promise<void> {
  const { page } = visitor
  const n1 = cluster.agent('n1')
  await visitor.go('files')
  await visitor.sees(/There is no source yet.*files add NAME URL/)
  await visitor.go('hosts')
  const { secret } = await n1.json<{ secret: string }>('/api/v1/access/enable', {
    method: 'PUT',
    timeoutMs: 20_000,
  })
  await page.fill('[name=secret]', secret)
  await page.keyboard.press('Enter')
  await visitor.sees('3 hosts')
  await visitor.open('Files')

  const site = new Repository(join(cluster.folder, 'served/site'))
  site.commit({ 'index.html': '1', 'old.css': '' })
  const server = await serveGitOverHttp(join(cluster.folder, 'served'))
  t.teardown(server.stop)
  for (const name of ['site', 'mistyped']) {
    const body = JSON.stringify({ origin: { kind: 'git', url: server.url(name) }, everyMs: 3_600_000 })
    await n1.json(`/api/v1/files/${name}?token=${secret}`, { method: 'PUT', body })
  }
  await visitor.sees(
    /mistyped\s+fetch fails.*no such repository.*site\s+current\s+3 of 3 hosts on \w{7}.*every hour/,
  )
  await visitor.inspect(t, 'files')
  await visitor.press('mistyped')
  await visitor.sees(/cannot fetch it since.*no such repository/)
  await visitor.inspect(t, 'source-fails')
  await visitor.press('Remove')
  await visitor.confirm('Remove')
  await visitor.sees(/^Files(?!.*mistyped).*site/)

  await visitor.press('site')
  await visitor.sees(/No host writes it into a folder.*2 added/)
  const first = /hosts on (\w{7})/.exec(await page.innerText('main'))?.[1]
  const sync = (node: string, ...command: string[]) => {
    const args = ['files', 'sync', 'site', join(cluster.folder, `www-${node}`), ...command]
    const env = { CONSUL_HTTP_ADDR: `127.0.0.1:${cluster.agent(node).ports.http}`, CONSUL_HTTP_TOKEN: secret }
    const running = startCommand(cluster.program, args, { env, timeoutMs: 200_000 })
    t.teardown(async () => {
      running.signal('SIGTERM')
      await running.ended
    })
    return running
  }
  const [plain] = [sync('n1'), sync('n2', '--', 'test', '-e', join(cluster.folder, 'www-n2/current/old.css'))]
  await visitor.sees(new RegExp(`www-n1 is on ${first}.*www-n2 is on ${first}`))

  site.commit({ 'index.html': '2', 'old.css': null, '<img src=x>\u202e.js': '' })
  await visitor.press('Fetch now')
  await visitor.confirm('Fetch')
  await visitor.sees(new RegExp(`2 of 3 hosts on.*n2\\s+failed.*www-n2 is on ${first}: `))
  await visitor.sees(
    /1 added · 1 changed · 1 removed.*<img src=x>\\u\{202e\}.js\s+added\s+index.html\s+changed/,
  )
  plain.signal('SIGTERM')
  await plain.ended
  writeFileSync(join(cluster.folder, 'www-n1/current/index.html'), 'by hand')
  sync('n1')
  await visitor.sees(/n1\s+drifted.*1 file changed by hand: index.html/)
  await visitor.inspect(t, 'source')
  await page.getByLabel('Changes to').selectOption({ label: first })
  await visitor.sees(/2 added.*old.css\s+added/)

  await visitor.press(`Roll back to ${first}`)
  await visitor.inspect(t, 'source-rollback')
  await visitor.confirm('Roll back')
  await visitor.sees(new RegExp(`rolled back · 3 of 3 hosts on ${first}.*${first}, current`))
  await cluster.agent('n3').kill()
  await visitor.sees(/incomplete · 2 of 3 hosts/)
  visitor.excuse(/status of 40[34]|ERR_INCOMPLETE_CHUNKED_ENCODING/)
}
