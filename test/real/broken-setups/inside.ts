import { until } from '../../until.ts'
import { type Host, Lab, type Setup } from './lab.ts'
import { SETUPS } from './trial.ts'

/** Waits until `doctor` names the one finding twice in a row, so that a passing state does not count. Answers its lines. */
async function named(host: Host, { code, says }: Setup): Promise<string> {
  let text = ''
  const isRight = async (): Promise<boolean> => {
    const { out, err, code: exitCode } = await host.run('constellation doctor --quiet')
    text = out + err
    const lines = text.trimEnd().split('\n')
    const isTheOne = lines.length === 2 && text.includes(`[${code}]\n`) && says.test(lines.join(' '))
    return isTheOne && exitCode === (text.startsWith('FAIL') ? 1 : 0)
  }
  await until(async () => (await isRight()) && isRight(), {
    why: () => `doctor on ${host.name} names ${code} alone, but:\n${text}`,
  })
  return text
}

async function allWell(host: Host): Promise<void> {
  const status = async () => (await host.run('constellation status')).out
  await until(async () => (await status()).endsWith('status: all well\n'), {
    within: 60_000,
    why: () => ['the remedy helps', status()],
  })
}

// The first process of a namespace ends only by signals that it handles.
process.on('SIGINT', () => process.exit(130))
const lab = new Lab()
try {
  const setup = SETUPS[process.argv[2] ?? '']
  if (setup === undefined) throw new Error('no such set-up')
  await lab.open()
  const hosts = await setup.make(lab)
  const [text = ''] = await Promise.all(hosts.map((host) => named(host, setup)))
  process.stdout.write(text)
  if (setup.mend !== undefined) await setup.mend(lab).then(() => Promise.all(hosts.map(allWell)))
  process.exit(0)
} catch (error) {
  process.stdout.write(
    `${(error as Error).message}\n${(await lab.n1.run('tail -n 3 /srv/*.log | cut -c -250')).out}`,
  )
  process.exit(1)
}
