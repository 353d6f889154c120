import type { Inode } from '../../kernel/file-system.ts'
import type { Host } from '../../kernel/host.ts'
import { walk } from './entries.ts'
import { IMAGES } from './loop-devices.ts'

/**
 * Notes what these folders of a host hold, with the pools in them, as the snapshot of a virtual machine does. Returns the function that
 * brings it all back under the same inodes. Call that while the host is off.
 */
export function rememberFolders(host: Host, ...folders: readonly string[]): () => void {
  const steps = folders.flatMap((folder) => stepsFor(host.files.find(folder, 'stat')))
  return () => {
    host.world.note(host.name, `is set back in ${folders.join(' and ')}`)
    for (const step of steps) step()
    host.disk.sync()
  }
}

function stepsFor(root: Inode): (() => void)[] {
  return [...walk(root)].flatMap(([, inode]) => {
    const btrfs = IMAGES.get(inode)
    if (btrfs === undefined) return rememberInode(inode)
    const subvolumes = [...btrfs.subvolumes]
    const revive = (): void => {
      for (const subvolume of subvolumes) btrfs.subvolumes.add(subvolume)
      btrfs.recount()
    }
    return [revive, ...stepsFor(btrfs.top.root), () => btrfs.sync()]
  })
}

function rememberInode(inode: Inode): () => void {
  const [entries, content] = [new Map(inode.entries), Buffer.from(inode.content)]
  const { fileSystem, modifiedMs, changedMs } = inode
  return () => {
    for (const name of new Set([...entries.keys(), ...inode.entries.keys()]))
      if (entries.get(name) !== inode.entries.get(name))
        fileSystem.setEntries([inode, name, entries.get(name)])
    if (!content.equals(inode.content)) fileSystem.write(inode, content.length, 0, content)
    Object.assign(inode, { modifiedMs, changedMs })
  }
}
