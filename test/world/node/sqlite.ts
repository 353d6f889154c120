import sqlite from 'node:sqlite'
import type { Inode } from '../kernel/file-system.ts'
import type { Process } from '../kernel/process.ts'
import { replace } from './replace.ts'

const BUSY = 5
const LOCK = 'PRAGMA journal_mode = MEMORY; BEGIN EXCLUSIVE'

/** By file, the process that has locked it last and not closed it. */
const HOLDERS = new WeakMap<Inode, Process>()

/** Replaces SQLite, of which the product uses only the lock on a file. */
export function replaceSqlite(): void {
  replace(sqlite, {
    DatabaseSync(process, path: string) {
      const file = process.files.find(path, 'open')
      let isHeld = false
      return {
        exec(statements: string): void {
          if (statements !== LOCK) process.host.world.refuse(`the SQL ${statements}`)
          if (HOLDERS.get(file)?.ending === null)
            throw Object.assign(new Error('database is locked'), { code: 'ERR_SQLITE_ERROR', errcode: BUSY })
          HOLDERS.set(file, process)
          isHeld = true
        },
        close: () => void (isHeld && HOLDERS.delete(file)),
      }
    },
  })
}
