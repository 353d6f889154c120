/** The longest host name that DNS allows, without the final dot. */
export const HOST_NAME_CHARS_MAX = 253

/** Whether a text can be one label of a host name in a certificate order: up to 63 lower-case letters, digits and inner dashes. */
export function isHostLabel(label: string): boolean {
  return /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/.test(label)
}
