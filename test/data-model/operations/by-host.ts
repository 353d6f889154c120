/* A project whose variables and paths differ by host. The model has one place for each store, so this operation keeps its own markers. */

import { mkdirSync, writeFileSync } from 'node:fs'
import { until } from '../../until.ts'
import { onHost } from '../observe.ts'
import type { HostOperation } from '../operation.ts'
import { violation } from '../oracle.ts'
import type { Play } from '../play.ts'
import type { Host } from '../rigs/rig.ts'
import { IMAGE_FILES } from '../rigs/rig.ts'
import { META, setVariable } from './hosts.ts'

/** Neither YAML, nor Compose, nor a shell may take this for more than text. */
const ODD = `a: "$HOME" \${B:?} #'`
const DOT_ENV = `\uFEFFHOST=\${CONSTELLATION_NODE_NAME:?}\nROLE=other\nTITLE=$ROLE@$HOST\nCHOSEN=first\n`
const SHOW = `sh -c 'echo $(hostname) $TITLE $(cat /said) $(ls /path /folder /volume | grep -v :) "$NOTE"'`

function filesOf(name: string, first: string, hasDataByHost: boolean): Record<string, string> {
  const binds = `"/srv/${name}/\${CONSTELLATION_NODE_META_DISK:-usual}-$HOST:/path", ./data/$HOST:/folder, `
  return {
    '.env': DOT_ENV,
    'app.env': 'TITLE=$TITLE\n',
    'compose.yaml': `include: [app.yaml]\nx-constellation: { hosts: { ${first}: { ROLE: $CHOSEN } } }\n`,
    'app.yaml': `services:
  app:
    image: by-host
    command: sleep 99999
    stop_signal: SIGKILL
    hostname: $HOST
    labels: [site=${name}.$HOST]
    env_file: app.env
    environment: { NOTE: "\${CONSTELLATION_NODE_META_NOTE:-none}" }
    ports: ["$CONSTELLATION_NODE_ADDRESS:7391:80"]
    configs: [said]
    volumes: [${hasDataByHost ? binds : ''}kept:/volume]
configs: { said: { content: at-$HOST } }
volumes: { kept: { ${hasDataByHost ? `name: ${name}-$HOST` : ''} } }
`,
  }
}

/** One project in a folder of its first host, and the checks on it. */
function projectOf(play: Play, name: string, first: Host, hasDataByHost: boolean) {
  const folder = `/home/${name}`
  mkdirSync(onHost(first, folder), { recursive: true })
  for (const [file, text] of Object.entries(filesOf(name, first.name, hasDataByHost)))
    writeFileSync(onHost(first, `${folder}/${file}`), text)
  const fail = (text: string): void => play.report(violation('1', 'by-host', text))
  const inside = (host: Host, command: string) =>
    play.shell(host, `docker exec $(docker ps -q --filter label=site=${name}.${host.name}) ${command}`)
  /** Runs a command in the folder. It must print `wanted`, or else succeed. */
  const run = async (command: string, wanted?: RegExp): Promise<void> => {
    const { text, isDone } = await play.shell(first, `cd ${folder}; ${command}`)
    if (!(wanted?.test(text) ?? isDone)) fail(`\`${command}\` has printed: ${text}`)
  }
  const sees = async (host: Host, markers: string, note = 'none'): Promise<void> => {
    const wanted = `${host.name} ${host === first ? 'first' : 'other'}@${host.name} at-${host.name} ${markers} ${note}\n`
    await until(async () => (await inside(host, SHOW)).out === wanted, { within: 60_000, why: wanted }).catch(
      async () => fail(`${name} has "${(await inside(host, SHOW)).text}" instead of "${wanted}"`),
    )
  }
  return { run, inside, sees }
}

async function playTied(play: Play, name: string, [first, second, third]: readonly Host[]): Promise<void> {
  const { run, inside, sees } = projectOf(play, name, first, true)
  const refusal = /app.yaml:12: the name or path/
  await run(`CONSTELLATION_NODE_NAME=${first.name} CONSTELLATION_NODE_ADDRESS=127.0.0.1 docker compose up -d`)
  await inside(first, 'touch /folder/a /path/b /volume/c')
  await run('constellation deploy --yes', refusal)
  await run(`constellation deploy --yes --on ${first.name},${second.name}`)
  await sees(first, 'a b c')
  await inside(second, 'touch /folder/d /path/e /volume/f')
  await run(`constellation projects move ${name} ${third.name} --from ${second.name}`, refusal)
  await setVariable(play.cluster, [], second, META, `disk=new,note=${ODD}`)
  await sees(second, 'd e f', ODD)
  await run('constellation doctor', /keeps an earlier address or meta/)
  await run(`constellation projects data ${name}`, new RegExp(`/srv/${name}/usual-${second.name}`))
  await run(
    `constellation projects backup ${name} --to ${third.name} --every never --verify-every never --yes`,
  )
  await run(`constellation projects backup ${name} --verify`)
  await inside(second, 'touch /folder/late /path/late /volume/late')
  await run(`constellation projects restore ${name} --on ${second.name} --yes`)
  await sees(second, 'd e f', ODD)
  await run(`constellation deploy --yes --on ${first.name}`)
  await setVariable(play.cluster, [], second, META, '')
  await run(`constellation projects release ${name} --yes; docker compose up -d`)
  await sees(first, 'a b c')
  await run('docker compose down')
}

async function playRemoved(play: Play, name: string, [first, second]: readonly Host[]): Promise<void> {
  const { run, inside, sees } = projectOf(play, name, first, true)
  await run(`constellation deploy --yes --on ${first.name}`)
  await run(
    `constellation projects backup ${name} --to ${second.name} --every never --verify-every never --yes`,
  )
  await run(`constellation projects restore ${name} --on ${second.name} --yes`, /only on a host of that name/)
  await run('constellation deploy --yes --on all')
  await inside(second, 'touch /folder/a /path/b /volume/c')
  await sees(second, 'a b c')
  await run(`constellation projects remove ${name} --volumes --yes`)
  const left = await play.shell(
    second,
    `docker volume ls -q --filter name=${name}; ls /srv/${name}/usual-${second.name}`,
  )
  if (left.text !== 'b\n')
    play.report(violation('2', 'by-host', `the removal of ${name} has left: ${left.text}`))
}

async function playMoving(play: Play, name: string, [first, second]: readonly Host[]): Promise<void> {
  const { run, inside, sees } = projectOf(play, name, first, false)
  await run(`constellation deploy --yes --on ${first.name} --standby-on ${second.name}`)
  await inside(first, 'touch /volume/a')
  await run(`constellation projects move ${name} ${second.name}`)
  await sees(second, 'a')
  await run(`constellation projects run ${name} app -- env`, new RegExp(`TITLE=other@${second.name}`))
  await run(`constellation projects remove ${name} --volumes --yes`)
}

const KINDS = { tied: playTied, removed: playRemoved, moving: playMoving }

export const BY_HOST: Readonly<Record<string, HostOperation>> = {
  'by-host': {
    weight: 1,
    clusterSize: 3,
    draw: (dice) => [dice.pick(Object.keys(KINDS))],
    async run(cluster, [play], host, kind) {
      await host.must(`docker image inspect by-host || docker import ${IMAGE_FILES} by-host`)
      await KINDS[kind](play, `${kind}${play.model.nextMarker()}`, [
        host,
        ...cluster.hosts.filter((each) => each !== host),
      ])
    },
  },
}
