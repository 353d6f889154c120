import { execFileSync } from 'node:child_process'
import { copyFileSync } from 'node:fs'
import { onPath } from '../machines/docker-hosts.ts'
import type { ProjectSite } from './site.ts'

export const REGISTRY = '127.0.0.1:5000'

/** Engines speak plain HTTP only to loopback, so the other hosts pass their port on to the first. */
export async function startRegistry({ lab }: ProjectSite): Promise<void> {
  const [n1] = lab.hosts
  const program = onPath('docker-registry')
  if (program === undefined) throw new Error('this needs the program docker-registry')
  copyFileSync(program, `/proc/${n1.pid}/root/usr/local/bin/docker-registry`)
  const login = execFileSync('htpasswd', ['-Bin', 'ada'], { input: 'sesame' })
  const config = {
    ...{ version: '0.1', http: { addr: ':5000' }, storage: { inmemory: {} } },
    auth: { htpasswd: { realm: 'lab', path: '/root/htpasswd' } },
  }
  await n1.must(`echo '${login}' >/root/htpasswd; echo '${JSON.stringify(config)}' >/root/registry.yml
    systemd-run --collect -u registry docker-registry serve /root/registry.yml`)
  for (const host of lab.others(n1))
    await host.must(`systemd-run --collect -u registry --socket-property ListenStream=${REGISTRY} \\
      /lib/systemd/systemd-socket-proxyd ${n1.address}:5000`)
}

export async function stopRegistry(site: ProjectSite): Promise<void> {
  const [n1] = site.lab.hosts
  await n1.must('systemctl stop registry')
  for (const host of site.lab.others(n1)) await host.must('systemctl stop registry.socket registry')
}
