import { Lab } from '../broken-setups/lab.ts'
import { SCENARIOS } from './scenarios.ts'

// The first process of a namespace ends only by signals that it handles.
process.on('SIGINT', () => process.exit(130))
const lab = new Lab()
try {
  const scenario = SCENARIOS[process.argv[2] ?? '']
  if (scenario === undefined) throw new Error('no such scenario')
  await lab.open()
  await scenario(lab)
  process.exit(0)
} catch (error) {
  const { out } = await lab.n1.run('tail -n 12 /srv/*.log | cut -c -330')
  process.stdout.write(`${(error as Error).stack}\n${out}`)
  process.exit(1)
}
