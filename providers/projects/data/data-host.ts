import type { Logger } from 'pino'
import type { DataMarks } from './marks.ts'
import type { Storage } from './storage.ts'

/** What the code that manages projects' data needs of this host. */
export interface DataHost {
  readonly node: string
  /** `projects.data_dir`. */
  readonly dataDir: () => string
  readonly storage: Storage
  readonly marks: DataMarks
  readonly log: Logger
}
