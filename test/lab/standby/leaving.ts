import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { ROOT } from '../../../scripts/package/files.ts'
import type { ProjectSite } from '../projects/site.ts'
import { demand } from '../projects/vault.ts'
import type { Scene } from '../scenes.ts'

const PAGE = 'docs/reference/projects/leaving.md'
const PURGE = 'dpkg --purge constellation 2>&1'
/** A host of the lab is a container, in whose /dev the kernel creates no nodes. */
const CREATE_LOOP_NODES = `[ -e /dev/loop-control ] || mknod /dev/loop-control c 10 237; losetup --find >/dev/null || :
  for name in $(ls /sys/block | grep ^loop); do [ -e /dev/$name ] || mknod /dev/$name b $(tr : ' ' </sys/block/$name/dev); done`

/** It follows `LIGHT`, which leaves the project `notes` on n2. The purge hands that over, so the data on n2 are in its newest snapshot. */
export const BY_HAND: Scene<ProjectSite> = {
  what: 'a purge names a pool, and the commands of the manual open it after a reboot',
  async play({ lab }) {
    const [, n2] = lab.hosts
    demand(await n2.must(PURGE), new RegExp(`/\\.pools/notes\\.main\\.[^]*${PAGE}`))
    await n2.powerOff()
    await n2.boot()
    demand(await n2.must('find /etc/systemd -name "constellation*"'), /^$/)
    await n2.must(CREATE_LOOP_NODES)
    const [, lines = ''] = /```sh\n(cd \/var[^`]*)```/.exec(readFileSync(join(ROOT, PAGE), 'utf8')) ?? []
    const script = `${lines}cat btrfs/live/volumes/named/file`
      .replace('shop', 'notes')
      .replaceAll('live', 'snapshots/$(ls btrfs/snapshots | tail -1)')
    demand(await n2.must(script), /volume:named.*onetwo$/s)
  },
}
