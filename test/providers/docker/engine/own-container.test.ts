import t from 'tap'
import { ownContainerId } from '../../../../providers/docker/engine/own-container.ts'

const ID = '0123456789abcdef'.repeat(4)
const mounts = (from: string, at: string) =>
  `30 1 254:0 / / rw - ext4 /dev/vda rw\n31 30 254:0 ${from} ${at} rw,relatime - ext4 /dev/vda rw\n`

t.test('a container with the name of its host is known by the files of its engine', async (t) => {
  t.equal(ownContainerId(mounts(`/var/lib/docker/containers/${ID}/hostname`, '/etc/hostname'), 'n1'), ID)
  t.equal(
    ownContainerId(mounts(`/overlay-containers/${ID}/userdata/.containerenv`, '/run/.containerenv'), 'n1'),
    ID,
  )
  t.equal(ownContainerId('', '0123456789ab'), '0123456789ab', 'without them the host name tells')
})

t.test('a host that sees the mounts of its containers is none of them', async (t) => {
  t.equal(ownContainerId(mounts('/', `/var/lib/docker/containers/${ID}/mounts/shm`), 'n1'), '')
  t.equal(ownContainerId(mounts(`/var/lib/docker/volumes/${ID}/_data`, '/data'), 'n1'), '')
})
