/* The one tree that every copier gets, and the comparison of its copies. */

import { isDeepStrictEqual } from 'node:util'
import type { Property } from '../../../providers/projects/data/copy-contract.ts'
import { sh } from '../pools/site.ts'

/** The value of each property, by the name of the entry. */
type Description = Partial<Record<Property, Record<string, unknown>>>

/** The default ACLs come last, so a copier that lets the entries inherit them is noticed. */
const FILL = String.raw`mkdir -p "$1"; cd "$1"; mkdir -p shared/plain closed empty later/gains later/loses
long=$(printf %0255d 0); mkdir $long
for name in -rf ' ' '*' 'a\b' "$(printf 'caf\351')" "$(printf 'line\nbreak')" $long/$long; do
  echo odd >"./$name"; setfattr -n user.odd -v 1 "./$name"
done
for name in owned program setuid shared/file closed/file; do echo $name >$name; done
for name in acl no-acl attribute no-attribute capability content time gone; do echo old >later/$name; done
echo start >sparse; truncate -s 4M sparse; echo end >>sparse
mkfifo pipe; mknod device c 1 3; ln -s /nowhere link; ln -s ../../../$long up
ln owned shared/hard; ln pipe shared/pipe; ln -P link shared/link
chown -h 3000000:70 . owned program setuid link pipe closed closed/file
chmod 6750 setuid; chmod 2770 .; chmod 1777 empty; chmod 0 closed/file closed
setcap cap_net_raw=p program
for name in user.note trusted.note security.NTACL; do setfattr -n $name -v 0x00ff0a3d . owned shared; done
setfattr -n 'user.empty=%' owned
setfattr -n user.note -v old later/attribute later/no-attribute later/loses
setfacl -m u:7:rw,g:3000001:r . owned setuid shared later/acl later/no-acl later/loses
setfacl -dm g:71:rwx . shared later/loses
touch -h -d @1000000000.123456789 owned link shared later/time later/content`

/** No file gets another size, or another second as its time. */
const CHANGE = `cd later; setfacl -m u:8:r acl gains; setfacl -dm u:8:r gains ..; setfacl -b no-acl loses
setfattr -n user.note -v new attribute gains ..; setfattr -x user.note no-attribute loses
setcap cap_chown=p capability; echo new >content; touch -r time content; touch -d @1000000000.25 time
rm gone; echo new >../shared/new; setfacl -b ../shared/new`

/** Root may read everything on a sound local disk, so this one has a folder with a broken inode. */
const DAMAGE = `mkdir -p "$1/broken"; echo data >"$1/broken/file"; echo data >"$1/sound"
mkfs.ext4 -q -d "$1" "$1.disk" 4M; debugfs -w -R 'clri broken' "$1.disk"
mount -o loop,ro,errors=continue "$1.disk" "$1"`

export async function createSample(folder: string): Promise<void> {
  await sh('/', FILL, folder)
}

/** Changes a sample as a project might between two passes. */
export async function changeSample(folder: string): Promise<void> {
  await sh(folder, CHANGE)
}

/** Mounts a file system whose entry `broken` cannot be read. */
export async function mountDamaged(folder: string): Promise<void> {
  await sh('/', DAMAGE, folder)
}

export async function describe(path: string): Promise<Description> {
  return JSON.parse(await sh(import.meta.dirname, 'python3 describe.py "$1"', path))
}

/** Returns the properties in which a copy differs from its original, each with the names of the entries. */
export async function differences(original: string, copy: string): Promise<Record<string, string[]>> {
  const [ours, theirs] = await Promise.all([describe(original), describe(copy)])
  const properties = Object.keys({ ...ours, ...theirs }).sort() as Property[]
  return Object.fromEntries(
    properties.flatMap((property) => {
      const [a = {}, b = {}] = [ours[property], theirs[property]]
      const names = Object.keys({ ...a, ...b }).filter((name) => !isDeepStrictEqual(a[name], b[name]))
      return names.length > 0 ? [[property, names]] : []
    }),
  )
}
