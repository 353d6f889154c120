/* What scenes do to the agent of a host, and how they observe it. */
import type { Host } from '../../real/hosts/host.ts'

/** Sends SIGKILL. systemd starts the agent again. */
export async function killAgent(host: Host): Promise<void> {
  await host.must('kill -9 $(systemctl show --value -p MainPID constellation | grep -vx 0)')
}

/** Has the kernel count the agent's peak anew. Answers its memory, in MB. */
export async function forgetPeak(host: Host): Promise<number> {
  await host.must('echo 5 >/proc/$(systemctl show --value -p MainPID constellation)/clear_refs')
  return memory(host, 'VmRSS')
}

export async function memory(host: Host, field: string): Promise<number> {
  const line = await host.must(
    `grep ${field} /proc/$(systemctl show --value -p MainPID constellation)/status`,
  )
  return Math.round(Number(/\d+/.exec(line)?.[0]) * 1024e-6)
}
