import { Help } from 'commander'

/** The columns that the help fills when no terminal tells its own. */
export const USUAL_WIDTH = 80

/** Wraps the paragraphs that a command gives to `addHelpText`, which commander prints as they are. Indented lines stay apart. */
export function helpNotes(text: string): string {
  return new Help().boxWrap(text.replace(/(?<=^\S.*)\n(?=\S)/gm, ' '), USUAL_WIDTH)
}
