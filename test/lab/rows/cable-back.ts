import { setTimeout as sleep } from 'node:timers/promises'
import { startCommand } from '../../real/command.ts'
import { until } from '../../until.ts'
import type { Lab } from '../lab.ts'
import { cost, type Figures } from '../row.ts'

/** Long enough for the host that is cut off to write a message of its own, which it cannot send. */
const OUT_MS = 90_000
/** It prints the body of each request on a line, in the visitor's network. */
const RECEIVER = `require('node:http').createServer((request, response) =>
  require('node:stream/consumers').text(request).then((body) => { console.log(body); response.end() })).listen(8000)`
const FOLDER = '/etc/constellation'
const ADD_WEBHOOK = `cd ${FOLDER}; cp -p constellation.yaml /root/sound.yaml
  echo http://10.0.0.100:8000/ >hook.url; echo "whsec_$(head -c 32 /dev/urandom | base64)" >hook.secret
  chown root:constellation hook.*; chmod 640 hook.*
  echo 'notify: { end_after: 15s, webhook: { url_file: ${FOLDER}/hook.url, secret_file: ${FOLDER}/hook.secret } }' >>constellation.yaml`

interface Message {
  readonly type: string
  readonly data: { readonly title: string; readonly findings: readonly string[] }
}

/**
 * Pulls a cable for 90 s. The webhook has to learn of that host, and later that it is back. It may hear nothing else
 * after the return, least of all that the quorum is lost.
 */
export async function cableBack(lab: Lab): Promise<Figures> {
  const [program = '', ...words] = lab.enterVisitor
  const receiver = startCommand(program, [...words, process.execPath, '-e', RECEIVER], { timeoutMs: 600_000 })
  const messages = (): Message[] =>
    receiver
      .out()
      .split('\n')
      .slice(0, -1)
      .map((line) => JSON.parse(line))
  const titles = (some: readonly Message[]) => some.map(({ data }) => data.title).join('; ')
  const restartWith = async (edit: string): Promise<void> => {
    for (const host of lab.hosts) await host.must(`${edit}; systemctl restart constellation`)
    await lab.whole()
  }
  try {
    await restartWith(ADD_WEBHOOK)
    const [host] = lab.others(await lab.holder())
    const isAboutHost = ({ data }: Message) => data.findings.includes(`host-failed:${host.name}`)
    let before = 0
    const figures = await cost(lab, async () => {
      await host.pullCable()
      await Promise.all([
        sleep(OUT_MS),
        until(() => messages().some(isAboutHost), {
          within: 2 * OUT_MS,
          why: () => [`a message names ${host.name}`, messages()],
        }),
      ])
      before = messages().length
      await host.plugCable()
      const isResolved = (message: Message) =>
        message.type === 'constellation.resolved' && isAboutHost(message)
      await until(() => messages().some(isResolved), {
        within: OUT_MS,
        why: () => [`a message says that ${host.name} is back`, messages()],
      })
    })
    const alarms = messages()
      .slice(before)
      .filter(({ type }) => type !== 'constellation.resolved')
    if (alarms.length > 0) throw new Error(`false alarms after the return: ${titles(alarms)}`)
    return { ...figures, messages: messages().length }
  } finally {
    await lab.mend()
    await restartWith(`cp -p /root/sound.yaml ${FOLDER}/constellation.yaml`)
    receiver.signal('SIGTERM')
  }
}
