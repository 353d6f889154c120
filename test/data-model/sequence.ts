/* The text form of what is played, such as `new a n1; add a a1 db volume; deploy a; cut n1 boot`. */

/** The name of an operation, and its arguments. The first argument is a project's letter or a host. */
export type Step = readonly [operation: string, subject: string, ...more: string[]]

export function formatSequence(steps: readonly Step[]): string {
  return steps.map((step) => step.join(' ')).join('; ')
}

/** Semicolons or line ends separate the steps, and `#` begins a comment. @throws Error for a step without an argument */
export function parseSequence(text: string): Step[] {
  const lines = text.replace(/#.*/g, '').split(/[;\n]/)
  return lines
    .filter((line) => line.trim() !== '')
    .map((line) => {
      const [operation = '', subject, ...more] = line.trim().split(/\s+/)
      if (subject === undefined) throw new Error(`the step "${operation}" names no project and no host`)
      return [operation, subject, ...more]
    })
}
