/* What a user mounts on a host. The helper for pools has forms of its own, in `pools/loop-devices.ts`. */

import type { FileSystem } from '../../kernel/file-system.ts'
import { lookAt } from '../docker/trees.ts'
import type { Form, Forms } from '../forms.ts'
import { unmount } from '../pools/loop-devices.ts'

const TMPFS_BYTES = 2 ** 30
const NO_MOUNT_POINT = 32
/** The name under which each tmpfs was mounted. */
const SOURCES = new WeakMap<FileSystem, string>()

const unmountAll: Form = (process, ...paths) => {
  for (const path of paths) unmount(process, path)
}

/** The forms of `findmnt`, `mount`, `mountpoint` and `umount`. */
export const MOUNT_FORMS: Forms = {
  'mount -t tmpfs SOURCE PATH'({ host }, source, path) {
    const fileSystem = host.newFileSystem('tmpfs', TMPFS_BYTES)
    SOURCES.set(fileSystem, source)
    host.mount(path, fileSystem.root)
  },
  'mount --bind SOURCE PATH': ({ host, files }, source, path) =>
    void host.mount(files.realPath(path), files.find(source, 'mount')),
  'umount PATH...': unmountAll,
  'umount --lazy PATH...': unmountAll,
  async 'mountpoint -q PATH'({ host, files }, path) {
    const real = lookAt(files, path) && files.realPath(path)
    return host.mounted.values().some((each) => each.path === real) ? 0 : NO_MOUNT_POINT
  },
  'findmnt -rno TARGET -S SOURCE'({ host, stdout }, column, source) {
    if (column !== 'TARGET') host.world.refuse(`the column ${column} of findmnt`)
    for (const { path, root } of host.mounted.values())
      if (SOURCES.get(root.fileSystem) === source) stdout.write(`${path}\n`)
  },
}
