import type { PeerCertificate } from 'node:tls'

/** The names in the certificate of a client: its common names, then its alternative names of the kinds DNS, URI and email. */
export function clientNames({ subject, subjectaltname = '' }: PeerCertificate): readonly string[] {
  // Node writes a name with a comma or a quote as a JSON string and escapes the comma, so one name cannot pose as two.
  const alternatives = subjectaltname.split(', ').flatMap((entry) => {
    const name = /^(?:DNS|URI|email):(.+)$/s.exec(entry)?.[1]
    if (name === undefined) return []
    return name.startsWith('"') ? (JSON.parse(name) as string) : name
  })
  return [subject?.CN ?? [], alternatives].flat()
}
