import { hostname } from 'node:os'
import { readOrEmpty } from '../../runtime/read.ts'

/**
 * Whether `name` is the host name of this machine, alone or with its domain. The files are read each time, because a network or a
 * VPN may come up after the agent.
 */
export function isMachineName(name: string): boolean {
  const host = hostname().toLowerCase()
  if (name === host) return true
  return (
    name.startsWith(`${host}.`) &&
    fullNames(host, readOrEmpty('/etc/hosts'), readOrEmpty('/etc/resolv.conf')).has(name)
  )
}

/** `host` with each domain that /etc/hosts or the search list of /etc/resolv.conf gives it. */
export function fullNames(host: string, hosts: string, resolver: string): ReadonlySet<string> {
  const names = hosts
    .toLowerCase()
    .split('\n')
    .map((line) => line.replace(/#.*/, '').trim().split(/\s+/).slice(1))
    .filter((names) => names.includes(host))
    .flat()
  const domains = [...resolver.toLowerCase().matchAll(/^(?:search|domain)[ \t]+(.*)$/gm)].flatMap(
    ([, list = '']) => list.trim().split(/\s+/),
  )
  return new Set([...names, ...domains.map((domain) => `${host}.${domain.replace(/\.$/, '')}`)])
}
