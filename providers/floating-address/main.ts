/* The program that systemd runs after the agent has ended (`ExecStopPost`). Visitors wait for it, so it loads nothing else. */
import { existsSync } from 'node:fs'
import { messageOf } from '../../runtime/errors.ts'
import { forwardingMark, runtimeDirectory } from '../../runtime/runtime-directory.ts'
import { releaseAfterCrash } from './crash-release.ts'

const folder = runtimeDirectory(process.env)
if (folder !== null) {
  releaseAfterCrash(folder)
    .catch(complain('the floating address moves only when its lock expires'))
    .then(() => removeRules(forwardingMark(folder)))
    .catch(complain('the rules for forwarded ports could not be removed'))
}

async function removeRules(mark: string): Promise<void> {
  if (!existsSync(mark)) return
  const { KernelRules } = await import('../forwarding/kernel-rules.ts')
  await new KernelRules(mark).remove()
}

function complain(consequence: string): (error: unknown) => void {
  return (error) => {
    process.stderr.write(`${consequence}: ${messageOf(error)}\n`)
    process.exitCode = 1
  }
}
