/** The folder in memory that systemd gives the unit, and removes when the unit has stopped. Null outside such a unit. */
export function runtimeDirectory(env: NodeJS.ProcessEnv): string | null {
  return env.RUNTIME_DIRECTORY?.split(':')[0] || null
}

/** Returns the path of the file that tells the command after a crash that the kernel may still have rules for forwarded ports. */
export function forwardingMark(folder: string): string {
  return `${folder}/forwarding-rules`
}
