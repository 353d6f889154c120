/* How the marks of projects are stored in `projects.data_dir`. The agent's `DataMarks` and the helper both read them. */

import { isObject, parseJson } from '../../runtime/json.ts'

/** The folder of all marks. No project has a dot in its name, so it is nobody's data folder. */
export const MARKS_FOLDER = '.marks'
/** Prefix of the file that keeps the previous content of a mark. */
export const FORMER_PREFIX = 'former.'
/** A larger file is no mark. */
export const MARK_BYTES_MAX = 1024 * 1024

/** The fields of a mark, as parsed from its file. */
export type StoredMark = Readonly<Record<string, unknown>>

/** Parses the file of a mark. Returns null if the text is empty, cut off, or no mark. */
export function parseMark(text: string): StoredMark | null {
  const mark = parseJson(text)
  return isObject(mark) && isObject(mark.places ?? mark.disks) ? mark : null
}

/** Parses a mark from its two files. The previous content counts only if the mark's own file exists and is damaged, as after a power cut. */
export function recoverMark(own: string | undefined, former = ''): StoredMark | null {
  return own === undefined ? null : (parseMark(own) ?? parseMark(former))
}
