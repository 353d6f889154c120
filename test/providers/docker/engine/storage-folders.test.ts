import t from 'tap'
import { storageFoldersOf } from '../../../../providers/docker/engine/storage-folders.ts'

const CLASSIC = { DockerRootDir: '/big/docker', DriverStatus: [['Backing Filesystem', 'extfs']] }
const SNAPSHOTTER = { ...CLASSIC, DriverStatus: [['driver-type', 'io.containerd.snapshotter.v1']] }
const at = (Address: string) => ({ ...SNAPSHOTTER, Containerd: { Address } })

t.test("the folder of the system's containerd counts if it stores the containers", async (t) => {
  const foldersOf = (info, config = '') => storageFoldersOf(info, () => config)
  const system = at('/run/containerd/containerd.sock')
  t.same(foldersOf(CLASSIC), ['/big/docker'])
  t.same(foldersOf(at('/var/run/docker/containerd/containerd.sock')), ['/big/docker'])
  t.same(foldersOf(system, '#root = "/old"\n[plugins.x]\nroot = "/x"'), [
    '/big/docker',
    '/var/lib/containerd',
  ])
  t.same(foldersOf(system, "version = 3\nroot = '/big/containerd'"), ['/big/docker', '/big/containerd'])
})
