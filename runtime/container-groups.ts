/*
 * Finds and kills the processes of Docker's containers through their control groups, which needs no answer from Docker. The calls are
 * synchronous, so that they never wait behind a failing disk in the thread pool.
 */

import { constants, existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

export const CGROUP_ROOT = '/sys/fs/cgroup'
/** The systemd driver adds the prefix and the ending, and the cgroupfs driver does not. */
const CONTAINER_GROUP = /^(?:docker-)?([0-9a-f]{64})(?:\.scope)?$/

interface ContainerGroup {
  readonly id: string
  readonly folder: string
}

/**
 * Returns the ids of the containers that have a process. A killed process counts for as long as it is stuck in the kernel.
 * @throws the error of the file system if a group cannot be read
 */
export function livingContainers(root: string): Set<string> {
  const isPopulated = (group: string): boolean =>
    textOf(group, 'cgroup.events').includes('populated 1') || textOf(group, 'tasks') !== ''
  return new Set(groupsIn(root).flatMap(({ id, folder }) => (treeOf(folder).some(isPopulated) ? id : [])))
}

/** Returns one process of each of these containers that has any. @throws as `livingContainers` */
export function processesOf(root: string, ids: readonly string[]): { id: string; pid: number }[] {
  const groups = groupsIn(root)
  return ids.flatMap((id) => {
    const [pid] = groups.flatMap((each) => (each.id === id ? treeOf(each.folder).flatMap(pidsIn) : []))
    return pid === undefined ? [] : { id, pid }
  })
}

/**
 * Sends SIGKILL to all processes of these containers. That takes root and, on cgroup v1 or before Linux 5.14, the host's process ids.
 * Only `livingContainers` tells whether it has worked, so repeat the call until then.
 * @throws as `livingContainers`
 */
export function killContainers(root: string, ids: readonly string[]): void {
  for (const { folder } of groupsIn(root).filter(({ id }) => ids.includes(id))) {
    const isKilled = write(folder, 'cgroup.kill', '1')
    for (const group of isKilled ? [] : treeOf(folder)) {
      const killed = pidsIn(group).filter((pid) => succeeds(() => process.kill(pid, 'SIGKILL')))
      // A process that version 1 has frozen dies only when it is thawed.
      if (killed.length > 0) write(group, 'freezer.state', 'THAWED')
    }
  }
}

function groupsIn(root: string): ContainerGroup[] {
  const below = (parent: string): ContainerGroup[] =>
    foldersIn(parent).flatMap((name) => {
      const [id, folder] = [CONTAINER_GROUP.exec(name)?.[1], join(parent, name)]
      return id === undefined ? below(folder) : { id, folder }
    })
  const hierarchies = existsSync(join(root, 'cgroup.controllers')) ? [''] : ['unified', 'freezer']
  return hierarchies.flatMap((name) => below(join(root, name)))
}

function treeOf(group: string): string[] {
  return [group, ...foldersIn(group).flatMap((name) => treeOf(join(group, name)))]
}

function foldersIn(group: string): string[] {
  const entries = unlessGone(() => readdirSync(group, { withFileTypes: true })) ?? []
  return entries.flatMap((entry) => (entry.isDirectory() ? entry.name : []))
}

/** The kernel lists a process of another namespace as 0. */
function pidsIn(group: string): number[] {
  return textOf(group, 'cgroup.procs')
    .split('\n')
    .map(Number)
    .filter((pid) => pid > 0)
}

function textOf(group: string, file: string): string {
  return unlessGone(() => readFileSync(join(group, file), 'latin1')) ?? ''
}

function write(group: string, file: string, value: string): boolean {
  return succeeds(() => writeFileSync(join(group, file), value, { flag: constants.O_WRONLY as never }))
}

function succeeds(act: () => void): boolean {
  try {
    act()
    return true
  } catch {
    return false
  }
}

/** The kernel removes only empty groups, so a missing group is no failure. */
function unlessGone<T>(read: () => T): T | null {
  try {
    return read()
  } catch (error) {
    if (['ENOENT', 'ENODEV'].includes((error as NodeJS.ErrnoException).code ?? '')) return null
    throw error
  }
}
