/* Drills under a writer, and with a command or an agent that is killed. */
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import type { DrillReport } from '../../../agent/features/reboot/drill/answers.ts'
import type { Host } from '../../real/hosts/host.ts'
import { api } from '../contenders/constellation.ts'
import { FLOATING_ADDRESS } from '../lab.ts'
import { nowMs } from '../machines/visitor.ts'
import type { ProjectSite } from '../projects/site.ts'
import { eventually, type Scene } from '../scenes.ts'
import { Application, seconds } from '../standby/application.ts'
import { announced } from '../truth/announced.ts'

const NOTES_SERVER = `mkdir -p /www/cgi-bin; echo notes >/www/index.html
printf '#!/bin/sh\\necho $$QUERY_STRING >>/data/notes; echo Content-Type: text/plain; echo; echo saved' >/www/cgi-bin/add
chmod +x /www/cgi-bin/add; trap exit TERM QUIT; httpd -f -h /www & wait`

function routed(name: string, labels = {}): object {
  return {
    image: 'nginx',
    labels: {
      'traefik.enable': 'true',
      [`traefik.http.routers.${name}.rule`]: `Host(\`${name}.example.com\`)`,
      ...labels,
    },
  }
}

async function deploy(site: ProjectSite, name: string, compose: object, flags = ''): Promise<void> {
  await site.write(name, { 'compose.yaml': JSON.stringify(compose) })
  await site.command(`deploy ./${name} ${flags}`)
}

/** Waits until the agent of `host` sees no obstacle to a drill. */
export function untilPossible(host: Host, drilled: string): Promise<void> {
  return eventually(
    'a drill is possible',
    async () => {
      assert.deepEqual((await api<{ obstacles: string[] }>(host, `drill?node=${drilled}`)).obstacles, [])
    },
    60_000,
  )
}

async function cordonedHosts(host: Host): Promise<string[]> {
  const nodes = await api<{ name: string; cordoned: boolean }[]>(host, 'nodes')
  return nodes.flatMap(({ name, cordoned }) => (cordoned ? name : []))
}

const LOSSLESS: Scene<ProjectSite> = {
  what: 'a drill moves the address and a standby project, loses no write, and reports the gap that a writer sees',
  async play(site) {
    const [n1, n2, n3] = site.lab.hosts
    using notes = new Application(site, 'notes')
    const server = { ...routed('notes'), command: ['sh', '-c', NOTES_SERVER], volumes: ['data:/data'] }
    await deploy(site, 'notes', { services: { server }, volumes: { data: {} } }, '--on n2 --standby-on n3')
    await deploy(
      site,
      'shop',
      { services: { web: routed('shop', { 'traefik.http.routers.shop.tls': 'true' }) } },
      '--copies 3',
    )
    await notes.armed()
    await untilPossible(n1, 'n2')
    const holder = async () =>
      (await api<{ name: string; holder: string }[]>(n1, 'leases')).find(({ name }) => name === 'lb_leader')
        ?.holder
    if ((await holder()) !== 'n2') await site.command('leases move lb_leader n2')
    await untilPossible(n1, 'n2')

    let isOver = false
    const drill = n2.run('constellation drill n2 --for 35s --yes --json').finally(() => {
      isOver = true
    })
    const saved: string[] = []
    let [savedAtMs, gapMs] = [nowMs(), 0]
    for (let note = 0; !isOver; note++, await sleep(200)) {
      const request = n1.must(
        `curl -sSf -m 2 -H 'Host: notes.example.com' http://${FLOATING_ADDRESS}/cgi-bin/add?${note}`,
      )
      const to = { site: 'notes.example.com', address: FLOATING_ADDRESS }
      const out = await announced(site.lab.enterVisitor, to, request).catch(() => '')
      if (out.trim() !== 'saved') continue
      saved.push(String(note))
      gapMs = Math.max(gapMs, nowMs() - savedAtMs)
      savedAtMs = nowMs()
    }
    const { code, out, err } = await drill
    assert.equal(code, 0, err + out)
    assert.match(err, /gives up: .*lb_leader/)
    const { routes: all, moved }: DrillReport = JSON.parse(out)
    // The quick start also gives each copy a route of its own.
    const routes = all.filter(({ name }) => /\/\w+\.example\.com/.test(name))
    const [written, secure] = routes
    site.options.tell(
      `${saved.length} writes, with a gap of ${seconds(gapMs)}; the drill says ${JSON.stringify(routes)}`,
    )
    assert.deepEqual(
      routes.map(({ result }) => result),
      ['up', 'up'],
    )
    assert.equal(secure?.name, 'https://shop.example.com/')
    assert.ok(written && written.failures > 0 && Math.abs(written.longestGapMs - gapMs) < 4000)
    assert.deepEqual(moved, [{ name: 'notes', hosts: ['n3'], newHosts: ['n3'], failsBack: false }])
    assert.deepEqual(await cordonedHosts(n1), [])
    assert.equal((await notes.armed()).holder, n3)
    const kept = (await notes.exec('server', 'cat /data/notes')).split('\n')
    assert.ok(saved.length > 10)
    assert.deepEqual(
      saved.filter((note) => !kept.includes(note)),
      [],
    )
    notes.watch.requireOneWriter()
  },
}

const DEPENDENT: Scene<ProjectSite> = {
  what: 'a route whose database is pinned to the drilled host gets no all-clear',
  async play(site) {
    const [n1] = site.lab.hosts
    await deploy(site, 'wiki', {
      services: { web: routed('wiki'), db: { image: 'nginx' } },
      'x-constellation': { services: { web: { on: 'n1' }, db: { on: 'n2' } } },
    })
    await untilPossible(n1, 'n2')
    const { code, out, err } = await n1.run('constellation drill n2 --for 10s --yes')
    site.options.tell(`\n${err}${out}`)
    assert.equal(code, 1)
    assert.match(err, /not taken out.*project "wiki\/db"/)
    assert.match(out, /wiki.example.com\/ +depends on n2/)
    assert.match(out, /shop.example.com\/ +up/)
  },
}

const KILLED: Scene<ProjectSite> = {
  what: 'the cluster ends a drill after kill -9 of the command, and also of the agent that runs it',
  async play(site) {
    const [n1, , n3] = site.lab.hosts
    for (const units of ['drill', 'drill constellation']) {
      await untilPossible(n1, 'n2')
      await n1.must('systemd-run --collect --unit drill constellation drill n2 --for 30m --yes')
      await eventually('n2 is drained', async () => assert.deepEqual(await cordonedHosts(n3), ['n2']), 30_000)
      assert.match((await n3.run('constellation status')).out, /^drill +of n2/m)
      await n1.must(`systemctl kill --kill-who=main -s KILL ${units}`)
      const killedAtMs = nowMs()
      await eventually('n2 is back', async () => assert.deepEqual(await cordonedHosts(n3), []), 40_000)
      site.options.tell(`kill -9 of ${units}: n2 is back after ${seconds(nowMs() - killedAtMs)}`)
    }
    await untilPossible(n3, 'n2')
  },
}

export const DRILLS: readonly Scene<ProjectSite>[] = [LOSSLESS, DEPENDENT, KILLED]
