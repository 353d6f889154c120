/*
 * Hands the floating addresses over after a crash of the agent, without a wait for their lock to expire. The holder keeps a note in its
 * runtime directory. When all its processes have ended, systemd runs `releaseAfterCrash`, which removes the addresses and then presents
 * the ticket from the note to other agents. They free the lock. If any step fails, the lock expires as it does after a power cut.
 */
import { readFile, rm } from 'node:fs/promises'
import { connect } from 'node:net'
import { join } from 'node:path'
import type { HostPort } from '../../discovery/host-port.ts'
import { encodeTicket } from '../../discovery/mesh/transport/ticket.ts'
import { replaceFile } from '../../runtime/atomic-file.ts'
import { isRunning } from '../../runtime/is-running.ts'
import { KernelAddress } from './host-address.ts'

const NOTE_FILE = 'address-release.json'
const PRESENT_MS = 1000

/** What the release needs to know without the agent. After an upgrade a newer executable may read it, so its fields stay. */
export interface ReleaseNote {
  readonly pid: number
  /** The `releaseTicket` of the agent's address locks. */
  readonly ticket: string
  /** All addresses that the agent may have, because the ticket frees the locks of all. */
  readonly addresses: readonly string[]
  /** The mesh ports of agents that can free the locks. */
  readonly peers: readonly HostPort[]
}

/** Stores the note where only this user can read it, or deletes it with null. @throws what the file system throws */
export async function writeReleaseNote(folder: string, note: ReleaseNote | null): Promise<void> {
  const path = join(folder, NOTE_FILE)
  await (note === null ? rm(path, { force: true }) : replaceFile(path, JSON.stringify(note)))
}

/**
 * Acts on the note in `folder`. Does nothing without a note, or while its agent runs.
 * @throws AddressError if an address could not be removed; the ticket then stays secret
 */
export async function releaseAfterCrash(folder: string, remove = removeAddress): Promise<void> {
  const text = await readFile(join(folder, NOTE_FILE), 'utf8').catch(() => null)
  if (text === null) return
  const { pid, ticket, addresses, peers }: ReleaseNote = JSON.parse(text)
  if (isRunning(pid)) return
  await Promise.all(addresses.map((address) => remove(address)))
  await Promise.all(peers.map((peer) => present(ticket, peer)))
}

function removeAddress(address: string): Promise<void> {
  return new KernelAddress({ address, interface: null }, { now: () => performance.now() }).remove()
}

function present(ticket: string, peer: HostPort): Promise<void> {
  return new Promise((resolve) => {
    connect({ ...peer, signal: AbortSignal.timeout(PRESENT_MS) })
      .on('error', () => {})
      .on('close', () => resolve())
      .resume()
      .write(encodeTicket(ticket))
  })
}
