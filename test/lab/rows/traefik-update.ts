/* `constellation traefik update` on the holder of the address. Only Constellation plays these rows. */
import { runCommand } from '../../real/command.ts'
import type { Host } from '../../real/hosts/host.ts'
import { until } from '../../until.ts'
import { removeService } from '../contenders/constellation.ts'
import { FLOATING_ADDRESS, type Lab, quoted } from '../lab.ts'
import { TRAEFIK_IMAGE } from '../machines/docker-hosts.ts'
import { nowMs } from '../machines/visitor.ts'
import { cost, type Figures, figure, type Row, type Target } from '../row.ts'

const UPDATE = 'constellation traefik update --image'
const CONTAINER = `docker inspect -f '{{.Id}} {{.Config.Image}} {{.State.Status}}' constellation-traefik`
/** All that an update may leave behind. It prints nothing on a clean host. */
const LEFT = `set +e; iptables -S | grep -F ${FLOATING_ADDRESS}; docker ps -a | grep former; ls /etc/constellation/traefik | grep former
  systemctl list-units --no-legend 'constellation-traefik-*'`
/** This Traefik answers its ping and fetches its routes, so the agent takes it for fit. But it serves nobody on port 80. */
const DEAF = `CMD sed 's/:80$/:81/' /etc/traefik/traefik.yml >/tmp/deaf.yml; exec traefik --configFile /tmp/deaf.yml`
const SLOW_HOST = 'slow.example.com'
const SLOW_CGI = String.raw`#!/bin/sh\nsleep 0.5\necho Content-Length: 0\necho\n`
const SLOW_SITE = `docker run -d --name slow -p 8099:80 -l traefik.enable=true -l ${quoted(`traefik.http.routers.slow.rule=Host(\`${SLOW_HOST}\`)`)} \
  nginx sh -c ${quoted(`mkdir /cgi-bin; printf '${SLOW_CGI}' >/cgi-bin/slow; chmod +x /cgi-bin/slow; exec httpd -f -h /`)}`
const SLOW_FAILED = 'failed slow requests'

const NONE_FAILS: Target = {
  text: '0 failed',
  isMet: (ours) => ['failed', 'failed POSTs', SLOW_FAILED].every((name) => figure(ours, name) === 0),
  isSane: (ours) => figure(ours, 'errors') === 0,
}

const UPDATES: readonly Row[] = [
  {
    name: 'traefik-update',
    what: "the holder's Traefik is updated",
    target: NONE_FAILS,
    short: 'access',
    play: onHolder('', async (host, image) => {
      await prints(
        host,
        `${UPDATE} ${image}`,
        0,
        /Handed .* to n\d.*serves what the former one did.*Replaced/s,
      )
      return new RegExp(` ${image} running$`)
    }),
  },
  {
    name: 'traefik-back',
    what: "the holder's new Traefik serves nobody",
    target: NONE_FAILS,
    short: 'constellation',
    play: onHolder(DEAF, async (host, image) => {
      const before = await host.must(CONTAINER)
      await prints(host, `${UPDATE} ${image}`, 1, /does not serve "http:.*The former Traefik runs again/s)
      return new RegExp(`^${before}$`)
    }),
  },
  {
    name: 'traefik-killed',
    what: 'that update gets `kill -9` while the holder has no Traefik',
    target: NONE_FAILS,
    play: onHolder(DEAF, async (host, image) => {
      const before = await host.must(CONTAINER)
      await host.must(`${UPDATE} ${image} >/root/update.log 2>&1 &
        timeout 60 sh -c 'until grep -qs Handed /root/update.log; do sleep 0.05; done'; kill -9 $!; rm /root/update.log`)
      return new RegExp(`^${before}$`)
    }),
  },
]

export const TRAEFIK_UPDATES: readonly Row[] = UPDATES.map((row) => ({
  ...row,
  isTimed: true,
  isFor: ({ access }) => access !== undefined,
}))

/**
 * Builds an image with this line on top of the lab's, and lets `act` give it to the holder. `act` answers what the container must
 * look like afterwards. Meanwhile a second visitor always has a request of half a second under way, on a connection that it keeps.
 */
function onHolder(line: string, act: (host: Host, image: string) => Promise<RegExp>): Row['play'] {
  return async (lab): Promise<Figures> => {
    const host = await lab.holder()
    const [other] = lab.others(host)
    const image = `lab/traefik:${Math.round(nowMs())}`
    await host.must(`docker build -q -t ${image} -`, `FROM ${TRAEFIK_IMAGE}\nLABEL image=${image}\n${line}\n`)
    await other.must(SLOW_SITE)
    await using _ = { [Symbol.asyncDispose]: () => removeService(lab, other, 'slow', 'docker rm -f slow') }
    for (const each of lab.hosts)
      await until(() => each.must(`curl -sf -H 'Host: ${SLOW_HOST}' 127.0.0.1/cgi-bin/slow; echo served`))
    const done = new AbortController()
    const slow = slowFailures(lab, done.signal)
    const figures = await cost(lab, async () => {
      const container = await act(host, image)
      const state = async (): Promise<string> => (await host.run(`${LEFT}; ${CONTAINER}`)).out.trim()
      const isClean = async (): Promise<boolean> =>
        state().then((text) => !text.includes('\n') && container.test(text))
      await until(isClean, { within: 60_000, why: state })
      await lab.whole()
      const lb = `constellation members --json | grep -o '"lb": *"[a-z-]*"' | grep -c '"floating"'`
      await until(async () => (await host.must(lb)) === '3', { why: 'all hosts may have the address again' })
    }).finally(() => done.abort())
    return { ...figures, [SLOW_FAILED]: await slow }
  }
}

async function prints(host: Host, command: string, expected: number, words: RegExp): Promise<void> {
  const { code, out, err } = await host.run(command)
  if (code !== expected || !words.test(out + err))
    throw new Error(`${command} ends with ${code}:\n${out}${err}`)
}

/** Asks for the slow site until the signal, eight times on each connection, and counts the answers other than 200. */
async function slowFailures(
  { enterVisitor: [program = '', ...words] }: Lab,
  signal: AbortSignal,
): Promise<number> {
  const curl = [
    'curl',
    '-s',
    '--noproxy',
    '*',
    '-m',
    '10',
    '-w',
    '%{http_code}\\n',
    '-H',
    `Host: ${SLOW_HOST}`,
  ]
  let failed = 0
  while (!signal.aborted) {
    const { out } = await runCommand(program, [...words, ...curl, `${FLOATING_ADDRESS}/cgi-bin/slow?[1-8]`], {
      timeoutMs: 90_000,
    })
    failed += 8 - out.split('\n').filter((code) => code === '200').length
  }
  return failed
}
