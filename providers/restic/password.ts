/** Reads a password as restic does, without a byte order mark and the white space around it. Null unless it is one line of text. */
export function passwordOf(text: string): string | null {
  const password = text.trim()
  return password === '' || /[\r\n\0]/.test(password) ? null : password
}
