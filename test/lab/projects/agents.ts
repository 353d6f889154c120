/* What scenes do to the agent of a host, and how they observe it. */
import type { Host } from '../../real/hosts/host.ts'
import { quoted } from '../lab.ts'
import type { ProjectSite } from './site.ts'

const CONFIG = '/etc/constellation/constellation.yaml'

/** Sends SIGKILL. systemd starts the agent again. */
export async function killAgent(host: Host): Promise<void> {
  await host.must('kill -9 $(systemctl show --value -p MainPID constellation | grep -vx 0)')
}

/** Gives one host a webhook on itself. The function answers all that it has got. */
export async function receiveNotifications(site: ProjectSite, host: Host): Promise<() => Promise<string>> {
  const answer = `timeout 1 cat >>/tmp/got; printf 'HTTP/1.1 204 OK\\r\\n\\r\\n'`
  const notify = { slack: { url_file: '/etc/constellation/hook.url' }, after: '5s', host_after: '10s' }
  await host.must(`docker run -d --name receiver --network host nginx nc -ll -p 9000 -e sh -c ${quoted(answer)}
    echo http://127.0.0.1:9000/ >${notify.slack.url_file}; cp -p ${CONFIG} ${CONFIG}.before
    echo 'notify: ${JSON.stringify(notify)}' >>${CONFIG}; systemctl restart constellation`)
  await site.voters()
  return () => host.must('docker exec receiver cat /tmp/got || :')
}

export async function endNotifications(host: Host): Promise<void> {
  await host.must(`docker rm -f receiver; mv ${CONFIG}.before ${CONFIG}; systemctl restart constellation`)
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
