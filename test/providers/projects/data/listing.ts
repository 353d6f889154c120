import { createHash } from 'node:crypto'
import * as fs from 'node:fs'

/** Describes all that a copy of a folder must keep, in one line for each entry. */
export function listing(path: Buffer, name = '.'): string[] {
  const stat = fs.lstatSync(path)
  const content = stat.isFile()
    ? `${stat.nlink} ${createHash('md5').update(fs.readFileSync(path)).digest('hex')}`
    : stat.isSymbolicLink() && fs.readlinkSync(path)
  const children = stat.isDirectory() ? fs.readdirSync(path, 'buffer').sort(Buffer.compare) : []
  return [
    `${name} ${stat.mode.toString(8)} ${stat.uid}:${stat.gid} ${content}`,
    ...children.flatMap((child) =>
      listing(Buffer.concat([path, Buffer.from('/'), child]), `${name}/${child.toString('latin1')}`),
    ),
  ]
}
