/** The lease under which the zones are written. */
export const WRITER_LEASE = 'dns_writer'
